import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Server } from '../../cluster/server.js'
import type { NameIn } from '../../coverage/expected.js'
import { type Run, textOf } from '../../run/run.js'
import { attempt } from '../attempt.js'
import { untilItComesAbout } from '../come-about.js'

export type Host = Server<MeshNode>

/** In a healed mesh, whatever the mod waits for happens within this time. */
export const PATIENCE = { timeoutMs: 60_000 } as const

/** Faults explain these errors, and so do players who change the same thing at once. */
const EXPECTED_ERRORS: ReadonlySet<string> = new Set([
  'ABORTED',
  'CONFLICT',
  'DISK_FAILED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'LEVEL_NOT_REACHED',
  'LOCK_LOST',
  'LOCK_TIMEOUT',
  'NO_QUORUM',
  'NOT_CONNECTED',
  'NOT_FOUND',
  'NOT_RUNNING',
  'NOT_LOADED',
  'OUTCOME_UNKNOWN',
  'OVERLOADED',
  'READ_LEVEL_NOT_REACHED',
  'STORE_WENT_BACK',
])

/** One feature of the mod, with the checks of what that feature is told. */
export interface Feature {
  /** Called in each new process of a server. */
  start(server: Host, node: MeshNode): void
  /** Does one thing that a player might do. */
  play(server: Host, node: MeshNode): Promise<unknown>
  /** Resolves once the servers of a healed mesh show all that they must. */
  settle(): Promise<void>
}

/** What the parts of the workload share: the servers, ways to act and to judge, and what the operator is doing. */
export class Stage {
  readonly servers: readonly Host[]
  /** The servers whose node has got an older disk since the last calm. */
  readonly restored = new Set<Host>()
  /** The servers whose node has got an empty disk since the last calm. */
  readonly emptied = new Set<Host>()
  /** Whether the operator gives up the strong writes that are made between the last calm and the next. */
  isRecovering = false
  /** The server that reaches nobody at present. */
  isolated: Host | undefined
  /** When a recovery or a backend's outage last began a new epoch, in which a table's stored revision is not trusted. */
  epochUs = -1
  #serial = 0

  constructor(
    readonly run: Run,
    readonly random: SeededRandom,
  ) {
    this.servers = run.members
    run.probes.on('epochBegun', () => {
      this.epochUs = run.nowUs
    })
  }

  /** Returns a number that this run has not used yet. */
  serial(): number {
    return ++this.#serial
  }

  newId(): string {
    return `00000000-0000-4000-8000-${String(this.serial()).padStart(12, '0')}`
  }

  othersThan(server: Host): Host[] {
    return this.servers.filter((other) => other !== server)
  }

  /** Whether the manual allows this server to show an earlier state of the strong keys. */
  mayGoBack(server: Host): boolean {
    return this.isRecovering || this.restored.has(server)
  }

  require(invariant: NameIn<'check'>, server: Host, holds: boolean, otherwise: string): void {
    this.run.checked(invariant)
    if (!holds) this.run.fail(invariant, `${server.name}: ${otherwise}`, server.number)
  }

  /** Waits until all servers run, and `whyNot` has no objection to any of them. */
  eventually(
    invariant: NameIn<'check'>,
    what: string,
    whyNot: (server: Host, node: MeshNode) => string | undefined,
  ): Promise<void> {
    this.run.checked(invariant)
    return untilItComesAbout(this.run, invariant, what, PATIENCE.timeoutMs, () => {
      for (const server of this.servers) {
        const reason = server.node ? whyNot(server, server.node) : `is ${server.state}`
        if (reason !== undefined) return `${server.name} ${reason}`
      }
      return undefined
    })
  }

  /** Starts a task that a fault may cut short. */
  attempt(server: Host, what: string, task: (node: MeshNode) => Promise<unknown>): void {
    attempt(this.run, server, what, task, EXPECTED_ERRORS)
  }

  /** Runs a task that has no excuse to fail. */
  demand<Result>(server: Host, what: string, task: (node: MeshNode) => Promise<Result>): Promise<Result> {
    return new Promise((resolve) => {
      this.run.cluster.within(server, (node) => {
        task(node).then(resolve, (error) => this.run.fail('O2', `${what}: ${textOf(error)}`, server.number))
      })
    })
  }

  pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.run.cluster.after(ms, resolve))
  }

  async stop(server: Host): Promise<void> {
    server.stop()
    while (server.state !== 'down') await this.pass(50)
  }

  async start(server: Host): Promise<void> {
    server.start()
    while (server.state !== 'running') await this.pass(10)
  }
}

/** Reads a feed in the background until it ends. An error of the feed goes unhandled, which fails the run. */
export function follow<Change>(feed: AsyncIterable<Change>, onChange: (change: Change) => void): void {
  const read = async () => {
    for await (const change of feed) onChange(change)
  }
  void read()
}
