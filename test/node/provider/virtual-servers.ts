import type { Test } from 'tap'
import type { ServerIdentity } from '../../../src/base/model/identity.js'
import type { Environment } from '../../../src/base/ports/environment.js'
import { createSyncProvider } from '../../../src/node/provider/create-sync-provider.js'
import type { MeshSyncProvider } from '../../../src/node/provider/mesh-sync-provider.js'
import type { SyncConfig } from '../../../src/node/provider/sync-config.js'
import { TestTime } from '../../../src/testing/test-time.js'
import { DEFAULT_DISK_PROFILE } from '../../../src/virtual/disk/store.js'
import { Machine } from '../../../src/virtual/machine.js'
import { DEFAULT_PROFILE, NetworkConditions } from '../../../src/virtual/network/conditions.js'
import { VirtualNetwork } from '../../../src/virtual/network/network.js'

export interface ServerOptions extends Partial<SyncConfig> {
  /** Changes the environment of the server. */
  readonly environment?: (environment: Environment) => Environment
}

/** Servers with providers of their own in virtual time. Each dials those before it. */
export class VirtualServers {
  readonly time = new TestTime(1, false)
  readonly network = new VirtualNetwork(
    this.time.kernel,
    new NetworkConditions(DEFAULT_PROFILE, this.time.kernel.random.fork('network')),
  )
  private readonly providers: MeshSyncProvider[] = []

  constructor(t: Test) {
    t.teardown(async () => {
      await this.until(Promise.all(this.providers.map((provider) => provider.disconnect())))
      this.time.end()
    })
  }

  /** Cuts the first server off from all others. */
  cutFirst(): void {
    for (const place of this.providers.keys()) {
      if (place === 0) continue
      this.network.conditions.cut(0, place)
      this.network.conditions.cut(place, 0)
    }
  }

  until<Value>(promise: Promise<Value>): Promise<Value> {
    return this.time.passUntil(promise, 60_000)
  }

  identity(serverId: string, clusterId = 'test'): ServerIdentity {
    return { serverId, clusterId, hostname: serverId, port: 7000 }
  }

  /** A connected provider over MESH that has caught up. `connected` is called before that. */
  async start(
    serverId: string,
    { environment: change = (same) => same, ...config }: ServerOptions = {},
    connected: (provider: MeshSyncProvider) => void = () => undefined,
  ): Promise<MeshSyncProvider> {
    const localServer = this.identity(serverId, config.clusterId)
    const machine = new Machine(this.time.kernel, this.network, {
      server: this.providers.length,
      disk: DEFAULT_DISK_PROFILE,
      clockRate: 1,
      wallOffsetMs: 0,
    })
    const peers = this.providers.flatMap((each) => (each.connected ? [each.node.address] : []))
    const first = this.providers.length === 0 ? { found: true, ephemeral: true } : {}
    const provider = createSyncProvider({
      clusterId: localServer.clusterId,
      localServer,
      backendType: 'MESH',
      ...config,
      node: {
        secret: new Uint8Array(32),
        peers,
        ...(config.node?.dataDir === undefined && { durability: 'memory' }),
        ...first,
        ...config.node,
        environment: change(machine.start().environment),
      },
    })
    this.providers.push(provider)
    await this.until(provider.connect(config.localServer ?? localServer))
    connected(provider)
    await this.until(provider.node.ready)
    return provider
  }
}

/** Collects the ids of entities of all events that a provider hears from now on. */
export function heard(provider: MeshSyncProvider): string[] {
  const entities: string[] = []
  provider.subscribe({
    types: ['custom:test'],
    onEvent: (event) => {
      entities.push(event.entityId)
    },
  })
  return entities
}

export function draft(entityId: string) {
  return { type: 'custom:test', entityType: 'test', entityId } as const
}
