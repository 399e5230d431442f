import type { SyncEvent } from '../../../src/base/model/event.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { createRegistry, type Registry } from '../../../src/consensus/registry/registry.js'
import { FakeWorld } from '../../mesh/link/fake-environment.js'
import { MemoryGroup, type MemoryStore, NO_WRITES } from '../group/memory-store.js'

export interface RegistryServer extends Registry {
  readonly serverId: string
  readonly store: MemoryStore
  readonly events: SyncEvent[]
}

/** Several servers' registries on one group in memory, with time by hand. */
export class RegistryMesh {
  readonly world = new FakeWorld()
  readonly group = new MemoryGroup(this.world.environment())
  readonly servers: RegistryServer[] = []
  live: string[] = []
  /** By world. */
  readonly hosts = new Map<string, ReadonlySet<string>>()

  server(serverId: string): RegistryServer {
    const store = this.group.client(serverId)
    const events: SyncEvent[] = []
    const registry = createRegistry({
      store,
      environment: this.world.environment(),
      serverId,
      liveServers: () => this.live,
      hostsOf: (world) => this.live.filter((server) => this.hosts.get(world)?.has(server)),
      onEvent: (event) => events.push(event),
      writes: NO_WRITES,
      logger: silentLogger,
      leaseTtlMs: 3_000,
    })
    registry.start()
    const server = { ...registry, serverId, store, events }
    this.servers.push(server)
    this.live.push(serverId)
    return server
  }

  pass(ms: number): Promise<void> {
    return this.world.pass(ms)
  }

  /** Lets time pass until the promise has settled; gives its result or its error. */
  async settle<T>(work: Promise<T>, maxMs = 30_000): Promise<T> {
    let settled = false
    const watched = work.finally(() => {
      settled = true
    })
    watched.catch(() => undefined)
    for (let ms = 0; !settled && ms < maxMs; ms += 20) await this.world.pass(20)
    if (!settled) throw new Error(`not settled within ${maxMs} ms`)
    return watched
  }

  keys(prefix: string): string[] {
    return this.group.machine.list({ prefix, limit: 100_000 }).map(({ key }) => key)
  }
}
