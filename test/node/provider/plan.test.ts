/** The snippets of the original Java design, in the translation that docs/guide/provider.md gives. */
import { execFileSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import t, { type Test } from 'tap'
import {
  type Anchor,
  type ConflictResolver,
  ConsistencyLevel,
  CrdtCounter,
  DatabaseSyncProvider,
  InMemorySyncProvider,
  MemoryBackend,
  RedisSyncProvider,
  type SavedState,
  SyncAwareAnchorRegistry,
  SyncAwarePersistence,
  SyncBackendType,
  type SyncEvent,
  SyncEventType,
  type SyncSubscriber,
  WorldPosition,
} from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

const clusterId = `plan-${randomUUID()}`
const identityOf = (serverId: string) => ({ serverId, clusterId, hostname: '', port: 0 })
const text = (bytes: Uint8Array | undefined) => bytes && Buffer.from(bytes).toString()

async function connect(t: Test, serverId: string): Promise<InMemorySyncProvider> {
  const sync = new InMemorySyncProvider({
    clusterId,
    localServer: identityOf(serverId),
    backendType: SyncBackendType.MEMORY,
    defaultConsistency: ConsistencyLevel.EVENTUAL,
    eventRetentionMs: 3_600_000,
    maxBatchSize: 100,
    syncIntervalMs: 100,
    enableCompression: true,
  })
  t.teardown(() => sync.disconnect())
  await sync.connect(identityOf(serverId))
  await sync.node.ready
  return sync
}

t.test('two in-memory providers', async (t) => {
  const [sync, other] = [await connect(t, 'lobby'), await connect(t, 'mine')]
  const events: SyncEvent[] = []
  const subscriber: SyncSubscriber = { entityType: 'anchor', onEvent: (event) => void events.push(event) }
  other.subscribe(subscriber)

  await t.test('SyncProvider and SyncEvent', async (t) => {
    t.equal(sync.connected, true)
    const id = randomUUID()
    const draft = {
      type: 'custom:anchor-created' as const,
      entityId: id,
      entityType: 'anchor',
      payload: Buffer.from('anchor'),
    }
    const event = await sync.executeAtomic(`anchor:${id}`, () => sync.publish(draft), { timeoutMs: 45_000 })
    await t.rejects(sync.publish({ ...draft, type: SyncEventType.ANCHOR_DELETED }), /begins with custom:/)
    await sync.publishBatch([{ ...draft, type: 'custom:anchor-deleted' }])
    await until(() => events.length === 2)
    const { eventId, timestampMs, vectorClock } = event
    t.match(events, [
      { eventId, timestampMs, vectorClock, entityId: id, origin: 'lobby' },
      { type: 'custom:anchor-deleted' },
    ])
    t.equal(text(events[0]!.payload), 'anchor')
    other.unsubscribe(subscriber)
    t.equal(await sync.incrementCounter('visits', 2), 2n)
    t.equal(await other.getState('motd'), undefined)
    await sync.setState('motd', Buffer.from('welcome'), { timeToLiveMs: 3_600_000 })
    await until(async () => text(await other.getState('motd')), { is: 'welcome' })
  })

  await t.test('SyncAwarePersistence', async (t) => {
    const open = (provider: InMemorySyncProvider, file: SavedState<string> | undefined) =>
      new SyncAwarePersistence<string>({
        provider,
        serverId: provider.node.identity.serverId,
        key: 'storage',
        local: { load: async () => file, save: async () => undefined },
        codec: { encode: (state) => Buffer.from(state), decode: (bytes) => text(bytes)! },
        resolver: { resolve: (local, remote) => [local, remote].sort().join('') },
      })
    await open(sync, undefined).save('a')
    await sync.node.flush('STRONG')
    t.equal((await open(other, { state: 'b', version: undefined }).load()).state, 'ab')
  })

  await t.test('SyncAwareAnchorRegistry and WorldPosition', async (t) => {
    const rows = new Map<string, Anchor>()
    const delegate = {
      ids: () => rows.keys(),
      register: (row: Anchor) => void rows.set(row.id, row),
      unregister: (id: string) => void rows.delete(id),
    }
    await using registry = new SyncAwareAnchorRegistry(sync, delegate)
    const place = new WorldPosition('overworld', { x: 0, y: 0, z: 0 })
    const { id } = await registry.register({
      storage: 'vault',
      world: place.worldId,
      position: place.position,
    })
    t.ok(rows.has(id))
    await until(() => other.node.anchors.at(place)?.id === id)
    t.equal(place.toGlobalKey(), -745_159_874n, 'what "overworld".hashCode() gives in Java')
  })
})

t.test('CrdtCounter', async (t) => {
  const onA = CrdtCounter.zero().deposit('a', 100)
  const onB = onA.withdraw('b', 30)
  t.equal(onA.deposit('a', 5).merge(onB).value, 75n)
})

t.test('a ConflictResolver decides two optimistic withdrawals, and the loser is compensated', async (t) => {
  await using mesh = new TestMesh()
  const resolver: ConflictResolver = {
    resolve: (local, remote) => (local.id < remote.id ? local : remote),
    requiresManualResolution: () => false,
  }
  const nodes = [
    await mesh.start('a', { resolver }),
    await mesh.start('b', { resolver }),
    await mesh.start('c', { resolver }),
  ]
  await mesh.pass(10_000)
  await mesh.passUntil(nodes[2]!.storage('vault').deposit('gold', 60).reached('STRONG'))
  const withdrawals = nodes
    .slice(0, 2)
    .map((node) => node.storage('vault').withdrawNow('gold', 50, { mode: 'optimistic' }))
  const outcomes = await mesh.passUntil(Promise.all(withdrawals.map(({ settled }) => settled)))
  t.same(outcomes.sort(), ['compensated', 'confirmed'])
  await until(() => nodes.every((node) => node.storage('vault').quantity('gold') === 10n), { mesh })
})

t.test('each class implies its backend, and refuses another', async (t) => {
  const config = { clusterId, localServer: identityOf('a'), node: { secret: new Uint8Array(32) } }
  t.throws(() => new RedisSyncProvider({ ...config, backendType: 'MESH' }), {
    code: 'CONFIG_INVALID',
    message: /for REDIS/,
  })
  t.throws(
    () => new RedisSyncProvider({ ...config, node: { ...config.node, backend: { type: 'postgres' } } }),
    { message: /REDIS/ },
  )
  t.throws(() => new DatabaseSyncProvider(config), { message: /say which database/ })
  const sync = new DatabaseSyncProvider({ ...config, node: { ...config.node, backend: new MemoryBackend() } })
  await sync.connect(config.localServer)
  t.equal(await sync.incrementCounter('visits', 1), 1n)
  await sync.disconnect()
})

t.test('a driver is loaded only by connect', async (t) => {
  const hooks = `export function resolve(name, context, next) {
    if (!/^(ioredis|pg|kysely)$/.test(name)) return next(name, context)
    throw Object.assign(new Error("Cannot find package '" + name + "'"), { code: 'ERR_MODULE_NOT_FOUND' })
  }`
  const program = `
    (await import('node:module')).register(${JSON.stringify(`data:text/javascript,${encodeURIComponent(hooks)}`)})
    const { DatabaseSyncProvider, RedisSyncProvider } = await import(${JSON.stringify(import.meta.resolve('../../../src/index.js'))})
    const localServer = ${JSON.stringify(identityOf('a'))}
    const on = (type) => ({ clusterId: localServer.clusterId, localServer, node: { secret: new Uint8Array(32), backend: { type } } })
    for (const sync of [new RedisSyncProvider(on('redis')), new DatabaseSyncProvider(on('postgres'))])
      await sync.connect(localServer).catch(({ message }) => console.log(message))`
  const printed = execFileSync(process.execPath, ['--input-type=module', '--eval', program], {
    encoding: 'utf8',
  })
  t.match(printed.trim().split('\n'), [/npm install ioredis/, /npm install .*pg/])
})
