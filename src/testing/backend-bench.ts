import assert from 'node:assert/strict'
import type { Backend, BackendSession, CellPiece } from '../base/ports/backend.js'
import { holdsWithin } from '../base/util/deadline.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { MeshNode } from '../node/mesh-node.js'
import { createRealEnvironment } from '../platform/real-environment.js'

/** A store for one test. */
export interface BackendUnderTest {
  /**
   * Returns a new client of the store, as a server in another process would have. Clients must share nothing but the
   * store, so that a backend that keeps state in its client fails the tests.
   */
  open(): Backend | Promise<Backend>
  /** The store's location, as a string that another process can use; see `BackendConformanceOptions.program`. */
  readonly place?: string
  /** Releases what the test has used. The test has closed its sessions before. */
  close(): Promise<void>
}

const STEP_MS = 10
/** Short intervals that keep the tests fast. */
export const TEST_TIMINGS = { syncIntervalMs: 100, heartbeatIntervalMs: 200, rejoinGraceMs: 300 }

/** What the tests of a backend have in common: clients, sessions and nodes, all in real time and in a cluster of their own. */
export class BackendBench {
  readonly environment = createRealEnvironment()
  readonly clusterId = `conformance-${Buffer.from(this.environment.random.bytes(8)).toString('hex')}`
  /** Keeps the process alive, since the environment's timers do not. */
  private readonly letProcessEnd = this.environment.keepProcessAlive()
  private readonly sessions: BackendSession[] = []
  private readonly nodes: MeshNode[] = []

  constructor(
    private readonly under: BackendUnderTest,
    private readonly timeoutMs: number,
  ) {}

  /** A session of a server in a process of its own. */
  async connect(serverId: string, clusterId = this.clusterId): Promise<BackendSession> {
    const backend = await this.under.open()
    const session = await backend.connect({ clusterId, serverId, onNews: () => undefined })
    this.sessions.push(session)
    return session
  }

  get place(): string {
    return this.under.place ?? ''
  }

  open(): Backend | Promise<Backend> {
    return this.under.open()
  }

  async start(serverId: string, options: Partial<MeshNodeOptions> = {}): Promise<MeshNode> {
    const node = await MeshNode.start({
      clusterId: this.clusterId,
      serverId,
      secret: new Uint8Array(32),
      backend: await this.under.open(),
      ...TEST_TIMINGS,
      ...options,
    })
    this.nodes.push(node)
    return node
  }

  /** @throws AssertionError that names what did not happen in time */
  async until(
    what: string,
    condition: () => boolean | Promise<boolean>,
    timeoutMs = this.timeoutMs,
  ): Promise<void> {
    if (!(await holdsWithin(this.environment, condition, timeoutMs, STEP_MS)))
      assert.fail(`not within ${timeoutMs} ms: ${what}`)
  }

  /**
   * Fails the test if the backend never answers. The limit is longer than that of any named wait, so that those
   * report first.
   */
  async finished(body: Promise<void>): Promise<void> {
    let isSettled = false
    const settled = () => {
      isSettled = true
    }
    body.then(settled, settled)
    await this.until('the backend answers', () => isSettled, 5 * this.timeoutMs)
    return body
  }

  async close(): Promise<void> {
    try {
      await Promise.all(this.nodes.map((node) => node.stop()))
      await Promise.all(this.sessions.map((session) => session.close()))
      await this.under.close()
    } finally {
      this.letProcessEnd()
    }
  }
}

/** A piece for the writes (from, to] of a replica, whose bytes spell out its identity. */
export function pieceOf(replica: string, from: number, to: number, partition = ''): CellPiece {
  return { partition, replica, from, to, bytes: Buffer.from(`${partition}/${replica}/${from}-${to}`) }
}

/** `from-to` of each piece. */
export function spansOf(pieces: readonly CellPiece[]): string[] {
  return pieces.map(({ from, to }) => `${from}-${to}`)
}
