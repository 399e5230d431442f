import { MessageType } from '../../src/base/codec/message-type.js'
import type { Probe } from '../../src/base/ports/probe.js'
import { MeshNode } from '../../src/index.js'
import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { inspect } from '../../src/node/inspect.js'
import { TestTime } from '../../src/testing/test-time.js'
import { DEFAULT_DISK_PROFILE } from '../../src/virtual/disk/store.js'
import { Machine } from '../../src/virtual/machine.js'
import { DEFAULT_PROFILE, NetworkConditions } from '../../src/virtual/network/conditions.js'
import { VirtualNetwork } from '../../src/virtual/network/network.js'

/** The addresses that a server is configured with. */
const SEEDS = 3
/** Within this time a wave has found its hubs, and has closed its links to the seeds. */
const WAVE_PAUSE_MS = 3_000
const PORT = 7000
const STEP_MS = 250

export interface FleetServer {
  readonly name: string
  readonly number: number
  readonly machine: Machine
  readonly node: MeshNode
}

/** Journalled servers with default options in virtual time, which count the messages that they receive. */
export class VirtualFleet {
  readonly servers: FleetServer[] = []
  /** Messages and their bytes before compression, by type. */
  readonly messages = new Map<string, { count: number; bytes: number }>()
  /** By sender, the bytes of its messages. */
  readonly sentBytes = new Map<string, number>()
  /** Called when a server has merged a delta. */
  onMerged: (server: string, peer: string, replica: string) => void = () => undefined
  onMessage: () => void = () => undefined
  private readonly time = new TestTime(1, false)
  private readonly network: VirtualNetwork
  private started = 0

  /** @param options replace the defaults on every server */
  constructor(private readonly options: Partial<MeshNodeOptions> = {}) {
    const { kernel } = this.time
    this.network = new VirtualNetwork(
      kernel,
      new NetworkConditions(DEFAULT_PROFILE, kernel.random.fork('network')),
    )
  }

  [Symbol.dispose](): void {
    this.time.end()
  }

  get nowMs(): number {
    return this.time.kernel.nowUs / 1_000
  }

  /** Starts the first servers one after another, and the others in waves that triple the mesh. */
  async grow(size: number): Promise<void> {
    while (this.started < size) {
      const wave = this.started < SEEDS ? 1 : Math.min(2 * this.started, size - this.started)
      const before = this.started
      await Promise.all(Array.from({ length: wave }, () => this.start(before)))
      if (this.started < size) await this.pass(this.started <= SEEDS ? STEP_MS : WAVE_PAUSE_MS)
    }
  }

  /** The server gets the addresses of three of the oldest √N servers, which are the hubs of a mesh of `meshSize`. */
  async start(meshSize = this.started): Promise<FleetServer> {
    const number = this.started++
    const name = nameOf(number)
    const machine = new Machine(this.time.kernel, this.network, {
      server: number,
      disk: DEFAULT_DISK_PROFILE,
      clockRate: 1,
      wallOffsetMs: 0,
    })
    const oldest = Math.max(Math.min(SEEDS, meshSize), Math.floor(Math.sqrt(meshSize)))
    const seeds = Array.from(
      { length: Math.min(SEEDS, oldest) },
      (_, seed) => `ws://${nameOf((number + seed) % oldest)}:${PORT}`,
    )
    const node = await this.passUntil(
      MeshNode.start({
        clusterId: 'scale',
        serverId: name,
        secret: new Uint8Array(32),
        dataDir: '/data',
        listen: { host: name, port: PORT },
        peers: seeds,
        found: number === 0,
        ...this.options,
        environment: { ...machine.start().environment, probe: this.probeOf(name) },
      }),
    )
    const server = { name, number, machine, node }
    this.servers.push(server)
    return server
  }

  kill(server: FleetServer): void {
    server.machine.kill()
    this.servers.splice(this.servers.indexOf(server), 1)
  }

  /** Cuts the network between the two sides, and returns the function that heals it. */
  split(left: readonly FleetServer[], right: readonly FleetServer[]): () => void {
    const { conditions } = this.network
    const eachPath = (act: (from: number, to: number) => void) => {
      for (const one of left) {
        for (const other of right) {
          act(one.number, other.number)
          act(other.number, one.number)
        }
      }
    }
    eachPath((from, to) => conditions.cut(from, to))
    return () => eachPath((from, to) => conditions.restore(from, to))
  }

  pass(ms: number): Promise<void> {
    return this.time.pass(ms)
  }

  passUntil<Value>(promise: Promise<Value>): Promise<Value> {
    return this.time.passUntil(promise, 120_000)
  }

  /** Returns the virtual seconds until the condition held, or undefined if it did not within the limit. */
  async secondsUntil(condition: () => boolean, limitSeconds = 120): Promise<number | undefined> {
    const startMs = this.nowMs
    while (!condition()) {
      if (this.nowMs - startMs > limitSeconds * 1_000) return undefined
      await this.pass(STEP_MS)
    }
    return (this.nowMs - startMs) / 1_000
  }

  /** Returns the traffic since the last call. */
  takeTraffic() {
    const byType = new Map(this.messages)
    const sentBytes = new Map(this.sentBytes)
    this.messages.clear()
    this.sentBytes.clear()
    const sum = (field: 'count' | 'bytes') =>
      [...byType.values()].reduce((total, each) => total + each[field], 0)
    return { byType, sentBytes, count: sum('count'), bytes: sum('bytes') }
  }

  linksOf({ node }: FleetServer): number {
    return inspect(node).links.size
  }

  private probeOf(server: string): Probe {
    return {
      messageReceived: ({ bytes, peer, type }) => {
        const name = TYPE_NAMES.get(type) ?? String(type)
        const counted = this.messages.get(name) ?? { count: 0, bytes: 0 }
        counted.count += 1
        counted.bytes += bytes
        this.messages.set(name, counted)
        this.sentBytes.set(peer, (this.sentBytes.get(peer) ?? 0) + bytes)
        this.onMessage()
      },
      deltaMerged: ({ peer, replica }) => this.onMerged(server, peer, replica),
    }
  }
}

const TYPE_NAMES = new Map(Object.entries(MessageType).map(([name, type]): [number, string] => [type, name]))

function nameOf(number: number): string {
  return `game-${number}`
}
