import t, { type Test } from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { unexpected } from '../../../src/consensus/group/strong-client.js'
import { Tombstones } from '../../../src/consensus/registry/tombstones.js'
import {
  createSyncProvider,
  type KeptRow,
  MemoryBackend,
  type MeshNode,
  SyncAwareAnchorRegistry,
  SyncAwareContainerTransferRegistry,
  SyncAwareStorageRegistry,
  SyncAwareTransferRegistry,
} from '../../../src/index.js'
import { registryAccess } from '../../../src/node/access/registry.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing/test-mesh.js'

type Row = { readonly id: string } & Record<string, unknown>

const uuid = (number: number) => `00000000-0000-4000-8000-${String(number).padStart(12, '0')}`
const anchor = (x: number, world = 'overworld') => ({
  id: uuid(x),
  storage: 'vault',
  world,
  position: { x, y: 64, z: 0 },
})

/** A game's table that outlasts its server. Its options adopt it under a name. */
function tableOf(...first: Row[]) {
  const rows = new Map(first.map((row) => [row.id, row]))
  const calls: string[] = []
  const kept: KeptRow[] = []
  let stored: number | undefined
  const onKept = (row: KeptRow) => void kept.push(row)
  return {
    rows,
    calls,
    kept,
    onKept,
    ids: () => [...rows.keys()].sort(),
    revision: () => stored,
    register(entity: { readonly id: string }, revision: number) {
      rows.set(entity.id, entity)
      calls.push(`+${entity.id}`)
      stored = revision
    },
    unregister(id: string, revision: number) {
      rows.delete(id)
      calls.push(`-${id}`)
      stored = revision
    },
    as: (table: string) => ({ adopt: { table, rows: () => rows.values() as never }, onKept }),
  }
}

function network(t: Test, common: TestNodeOptions = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise)
  const start = (name: string, options: TestNodeOptions = {}) =>
    mesh.start(name, { listen: { host: name, port: 7_000 }, ...common, ...options })
  async function wrap(node: MeshNode, table: ReturnType<typeof tableOf>, options = {}) {
    const registry = new SyncAwareAnchorRegistry(node, table, { onKept: table.onKept, ...options })
    await until(registry.caughtUp())
    return registry
  }
  const idsIn = async (node: MeshNode) =>
    (await until(node.anchors.list({ linearizable: true }))).entries.map(({ id }) => id)
  return { idsIn, mesh, start, until, wrap }
}

t.test('rows that the mesh never had are kept and reported, unless the game discards them', async (t) => {
  const warnings: string[] = []
  const logger = {
    debug() {},
    info() {},
    error() {},
    warn: (_: object, text: string) => void warnings.push(text),
  }
  const { start, wrap } = network(t)
  const node = await start('a', { logger })
  const table = tableOf(anchor(1))
  await (await wrap(node, table, { onKept: undefined })).close()
  t.same(table.calls, [])
  t.match(warnings, [/keeps rows .*000000000001.* Pass the option adopt/])
  await wrap(node, table, { discardUnknown: true })
  t.same([table.ids(), table.kept], [[], []])
})

t.test('tables are adopted once, and an old file brings no deleted anchor back', async (t) => {
  const { idsIn, mesh, start, until, wrap } = network(t)
  const [a, b] = [await start('a'), await start('b')]
  const [here, there] = [tableOf(anchor(1), anchor(2)), tableOf(anchor(3))]
  const registry = await wrap(a, here, here.as('a'))
  await wrap(b, there, there.as('b'))
  await until(registry.unregister(uuid(1)))
  await mesh.pass(1_000)
  for (const table of [here, there]) t.same([table.ids(), table.kept], [[uuid(2), uuid(3)], []])
  for (const name of ['a', 'a copy of it']) {
    const old = tableOf(anchor(1), anchor(2))
    await wrap(await start(name === 'a' ? 'c' : 'd'), old, old.as(name))
    t.same([old.ids(), await idsIn(a)], [here.ids(), [uuid(2), uuid(3)]], name)
  }
  const edited = tableOf(anchor(9))
  await wrap(a, edited, edited.as('a'))
  t.same(edited.kept, [{ id: uuid(9), reason: 'unknown' }])
  await until(registry.register(anchor(1)))
  t.ok(here.rows.has(uuid(1)), 'the game itself may use the id again')
})

t.test('rows that clash or have no UUID are kept as they are, at every start', async (t) => {
  const { start, until, wrap } = network(t)
  const node = await start('a')
  await until(Promise.all([1, 2].map((x) => node.anchors.create(anchor(x)))))
  const rows = [
    { ...anchor(1), storage: 'own' },
    { ...anchor(2), id: uuid(7) },
    { ...anchor(3), id: 'chest-3' },
  ]
  const table = tableOf(...rows)
  for (let run = 0; run < 2; run++) {
    const registry = await wrap(node, table, { ...table.as('a'), discardUnknown: true })
    await until(node.anchors.update(uuid(1), { metadata: { run } }))
    await until(registry.caughtUp())
    const codes = ['CONFLICT', 'CONFLICT', 'INVALID_ARGUMENT']
    t.match(
      table.kept.splice(0),
      rows.map(({ id }, at) => ({ id, reason: 'refused', error: { code: codes[at] } })),
    )
    t.same(
      rows.map(({ id }) => table.rows.get(id)),
      rows,
    )
    await registry.close()
  }
  table.rows.delete(uuid(1))
  table.rows.delete('chest-3')
  table.rows.set(uuid(7), anchor(7))
  await wrap(node, table, table.as('a'))
  t.same(
    [table.kept, table.rows.get(uuid(1))?.storage, node.anchors.peek(uuid(7))?.position.x],
    [[], 'vault', 7],
  )
  const marks = registryAccess(node).parts.store.list('adopted/')
  t.same(
    marks.map(({ key }) => key.split('/')[3]),
    ['all', 'dropped'],
    'only the clash of ids is remembered',
  )
})

t.test('transfers wait for their anchors, also for those of a server that comes later', async (t) => {
  const { mesh, start, until, wrap } = network(t)
  const a = await start('a')
  const link = (id: number, to: number) => ({ id: uuid(id), from: uuid(1), to: uuid(to), items: ['stone'] })
  const transfers = tableOf(link(11, 2), link(12, 3))
  const { position, world } = anchor(5)
  const hoppers = tableOf({ id: uuid(21), anchor: uuid(1), world, position, direction: 'input' })
  const storages = tableOf({ id: 'guild/bank', capacity: { kinds: 27 } })
  const anchors = tableOf(anchor(1), anchor(2))
  const registries = [
    new SyncAwareTransferRegistry(a, transfers, transfers.as('a')),
    new SyncAwareContainerTransferRegistry(a, hoppers, hoppers.as('a')),
    new SyncAwareStorageRegistry(a, storages, storages.as('a')),
    new SyncAwareAnchorRegistry(a, anchors, anchors.as('a')),
  ]
  await until(Promise.all(registries.map((registry) => registry.caughtUp())))
  t.match(
    [...transfers.kept, ...hoppers.kept, ...storages.kept],
    [{ id: uuid(12), error: { code: 'NOT_FOUND' } }],
  )
  t.match(
    [a.containerTransfers.peek(uuid(21)), a.storages.peek('guild/bank')],
    [{ world }, { capacity: { kinds: 27 } }],
  )
  const later = tableOf(anchor(3))
  await wrap(await start('b'), later, later.as('b'))
  await mesh.pass(1_000)
  t.match(await a.transfers.get(uuid(12)), { to: uuid(3) })
  await until(a.anchors.delete(uuid(1), { cascade: true }))
  await mesh.pass(100)
  t.same([transfers.ids(), hoppers.ids()], [[], []])
})

t.test('a registry of chosen worlds leaves other rows alone', async (t) => {
  const { idsIn, mesh, start, until, wrap } = network(t)
  const node = await start('a')
  await until(node.anchors.create(anchor(3, 'nether')))
  await until(node.anchors.delete(uuid(3)))
  const table = tableOf(anchor(1), anchor(2, 'nether'), anchor(3, 'nether'))
  const worlds = ['overworld']
  const registry = await wrap(node, table, { ...table.as('a'), worlds, discardUnknown: true })
  const transfers = tableOf()
  new SyncAwareTransferRegistry(node, transfers, { worlds })
  await until(registry.register(anchor(4, 'nether')))
  await until(node.transfers.create({ id: uuid(9), from: uuid(1), to: uuid(4), items: ['stone'] }))
  await until(node.anchors.update(uuid(1), { world: 'end' }))
  await mesh.pass(1_000)
  t.same([table.calls, table.kept], [[`+${uuid(1)}`, `-${uuid(1)}`], []])
  t.same(transfers.calls, [`+${uuid(9)}`, `-${uuid(9)}`], 'a transfer leaves with its anchor')
  await registry.close()
  await wrap(node, table, { ...table.as('a'), worlds: ['overworld', 'nether'] })
  t.same([table.ids(), await idsIn(node)], [[2, 4].map(uuid), [1, 2, 4].map(uuid)])
})

t.test('a missed deletion arrives once a majority answers, with or without a tombstone', async (t) => {
  for (const way of ['tombstone and new disk', 'own copy']) {
    const { mesh, start, until, wrap } = network(t)
    const [a, b] = [await start('a'), await start('b')]
    const table = tableOf(anchor(1), anchor(2))
    await (await wrap(b, table, table.as('b'))).close()
    await until(b.anchors.delete(uuid(1)))
    await until(b.stop())
    const { store } = registryAccess(a).parts
    if (way === 'own copy')
      await until(store.transact({ success: [{ kind: 'delete-prefix', prefix: 'deleted/' }] }))
    mesh.cut('a', 'b')
    table.calls.length = 0
    await wrap(
      await start('b', way === 'own copy' ? {} : { dataDir: '/new', keyFile: '/data/server.key' }),
      table,
    )
    t.same(table.calls, [], 'caughtUp resolves without a majority, and nothing is removed')
    mesh.heal()
    await mesh.pass(60_000)
    t.same([table.calls, table.kept], [[`-${uuid(1)}`], []], way)
  }
})

t.test('after a recovery, a table that is ahead gets the versions of the mesh, once', async (t) => {
  const { mesh, start, until, wrap } = network(t)
  const [a, b] = [await start('a'), await start('b')]
  const table = tableOf(anchor(1), anchor(2))
  const registry = await wrap(a, table, table.as('a'))
  await mesh.pass(5_000)
  await until(b.stop())
  await until(
    Promise.all([
      a.anchors.update(uuid(1), { storage: 'bank' }),
      registry.unregister(uuid(2)),
      registry.register(anchor(3)),
    ]),
  )
  await until(a.stop())
  const recovered = await start('b', { recoverRaft: 'accept-data-loss' })
  await (await wrap(recovered, table)).close()
  t.same([table.ids(), table.rows.get(uuid(1))?.storage], [[1, 2, 3].map(uuid), 'vault'])
  t.same(table.kept, [{ id: uuid(3), reason: 'unknown' }])
  table.calls.length = 0
  await wrap(recovered, table)
  t.same(table.calls, [])
})

t.test('a call ends at its deadline although the table keeps failing', async (t) => {
  const { start, until, wrap } = network(t)
  const node = await start('a')
  const registry = await wrap(node, { ...tableOf(), register: () => Promise.reject(new Error('not loaded')) })
  const expected = { code: 'OUTCOME_UNKNOWN', message: /the mesh has (deleted )?anchor/ }
  await t.rejects(until(registry.register(anchor(1), { timeoutMs: 1_000 })), expected)
  await t.rejects(until(registry.unregister(uuid(1))), expected)
})

t.test('a registry follows its provider, and a new mesh deletes nothing', async (t) => {
  const localServer = { clusterId: 'reload', serverId: 'a', hostname: '', port: 0 }
  const table = tableOf()
  const patience = { timeoutMs: 120_000 }
  for (const x of [1, 2]) {
    const node = { backend: new MemoryBackend() }
    const provider = createSyncProvider({ clusterId: 'reload', localServer, backendType: 'MEMORY', node })
    await provider.connect(localServer)
    const registry = new SyncAwareAnchorRegistry(provider, table, { onKept: table.onKept })
    await provider.disconnect()
    await t.rejects(registry.caughtUp(), { code: 'NOT_RUNNING' })
    await provider.connect(localServer)
    await registry.register(anchor(x), patience)
    await new SyncAwareAnchorRegistry(provider, table, { onKept: table.onKept }).caughtUp()
    await t.rejects(registry.caughtUp(), { code: 'NOT_RUNNING' }, 'a new registry of the table takes over')
    await provider.disconnect()
  }
  t.same(table.calls, [`+${uuid(1)}`, `+${uuid(2)}`])
})

t.test('a thousand deletions leave a bounded number of tombstones, the latest', async (t) => {
  const { mesh, start, until } = network(t)
  const node = await start('a')
  const { config, parts } = registryAccess(node)
  Object.assign(parts, { tombstones: new Tombstones({ ...parts, logger: config.logger }, 100) })
  const churn = async () => {
    for (let x = 0; x <= 1_024; x++) await node.anchors.delete((await node.anchors.create(anchor(x))).id)
  }
  await until(churn())
  await mesh.pass(1_000)
  const left = parts.store.list('deleted/')
  t.same([left.length, left[0]!.key], [100, `deleted/anchor/${uuid(925)}`])
})

t.test('a store that has no room for a tombstone still deletes', async (t) => {
  const { idsIn, start, until } = network(t)
  const node = await start('a')
  for (const x of [1, 2]) await until(node.anchors.create(anchor(x)))
  await until(node.anchors.delete(uuid(2)))
  const { store } = registryAccess(node).parts
  const transact = store.transact.bind(store)
  store.transact = async (transaction, options) => {
    if (transaction.success?.some((each) => each.kind === 'put' && !store.get(each.key)))
      throw unexpected({ status: 'refused', reason: 'store-full' })
    return transact(transaction, options)
  }
  await until(node.anchors.delete(uuid(1)))
  t.same([await idsIn(node), store.list('deleted/').length], [[], 1])
})

t.test("the rows of a copied folder touch nothing of the original's", async (t) => {
  const { idsIn, start, until, wrap } = network(t)
  const node = await start('a')
  await until(Promise.all([anchor(1), anchor(2), anchor(3, 'copy')].map((each) => node.anchors.create(each))))
  await until(node.anchors.delete(uuid(2)))
  const table = tableOf(
    anchor(1, 'copy'),
    anchor(2, 'copy'),
    { ...anchor(3, 'copy'), id: uuid(4) },
    anchor(5, 'copy'),
  )
  const registry = await wrap(node, table, { ...table.as('b'), worlds: ['copy'] })
  t.same([table.kept.map(({ id }) => id), table.calls], [[1, 2, 4].map(uuid), [`+${uuid(5)}`]])

  const { position, world } = anchor(9, 'copy')
  const unfiltered = { world, position, direction: 'output', filter: 'blacklist', items: [] }
  const hoppers = tableOf(...[1, 5].map((x) => ({ id: uuid(20 + x), anchor: uuid(x), ...unfiltered })))
  await until(new SyncAwareContainerTransferRegistry(node, hoppers, hoppers.as('b')).caughtUp())
  t.match(hoppers.kept, [{ id: uuid(21), error: { message: /its anchor .* was refused/ } }])
  t.match(await until(node.containerTransfers.update(uuid(25), { items: ['stone'] })), {
    filter: 'whitelist',
  })

  for (const x of [1, 4]) await until(registry.unregister(uuid(x)))
  await until(registry.caughtUp())
  await until(registry.unregister(uuid(1)))
  t.same([await idsIn(node), table.ids()], [[1, 3, 5].map(uuid), [2, 3, 5].map(uuid)])
  await until(new SyncAwareContainerTransferRegistry(node, hoppers, hoppers.as('b')).caughtUp())
  t.equal(node.containerTransfers.peek(uuid(21)), undefined, 'the hopper stays out after its anchor is gone')

  const hasty = tableOf(anchor(1, 'third'), anchor(6, 'third'))
  const early = new SyncAwareAnchorRegistry(node, hasty, { ...hasty.as('c'), worlds: ['third'] })
  await until(Promise.all([1, 6].map((x) => early.unregister(uuid(x)))))
  t.same([await idsIn(node), hasty.ids()], [[1, 3, 5].map(uuid), []], 'a deletion waits for the adoption')
})

t.test(
  'adopting a table that has mirrored this mesh revives nothing, until the game registers it',
  async (t) => {
    const { idsIn, start, until, wrap } = network(t)
    const node = await start('a')
    const present = await until(node.anchors.create(anchor(1)))
    const deletedLongAgo = { ...present, ...anchor(2) }
    const table = tableOf({ ...present }, deletedLongAgo, anchor(3))
    const registry = await wrap(node, table, table.as('a'))
    t.same([await idsIn(node), table.kept], [[1, 3].map(uuid), [{ id: uuid(2), reason: 'unknown' }]])
    await until(registry.register(deletedLongAgo))
    t.same(await idsIn(node), [1, 2, 3].map(uuid))
  },
)

const hopperAt = (x: number) => {
  const { position, world } = anchor(20 + x)
  return { id: uuid(20 + x), anchor: uuid(x), world, position, direction: 'output' }
}

t.test("no retry and no late hopper takes another server's anchor for a discarded row", async (t) => {
  const { idsIn, start, until, wrap } = network(t)
  const node = await start('a')
  const { version } = await until(node.anchors.create(anchor(1)))
  const table = tableOf({ ...anchor(1), storage: 'own' })
  const first = await wrap(node, table, table.as('b'))
  await until(Promise.all([first.unregister(uuid(1)), first.unregister(uuid(1))]))
  await until(first.close())

  const restarted = await wrap(node, table, table.as('b'))
  await t.rejects(until(restarted.unregister(uuid(1))), { code: 'CONFLICT', message: /expectedVersion/ })
  const hoppers = tableOf(hopperAt(1))
  await until(new SyncAwareContainerTransferRegistry(node, hoppers, hoppers.as('b')).caughtUp())
  t.same([await idsIn(node), node.containerTransfers.peek(uuid(21))], [[uuid(1)], undefined])

  await until(restarted.unregister(uuid(1), { expectedVersion: version }))
  await until(restarted.register(anchor(1, 'nether')))
  await until(restarted.unregister(uuid(1), { cascade: true }))
  t.same(await idsIn(node), [], 'a later anchor with that id is an ordinary one')
})

t.test('a refused anchor that the game moves goes in, and its hopper follows', async (t) => {
  for (const waitsForAdoption of [true, false]) {
    const { idsIn, mesh, start, until } = network(t)
    const node = await start('a')
    await until(node.anchors.create({ ...anchor(1), id: uuid(9) }))
    const [table, hoppers] = [tableOf(anchor(1)), tableOf(hopperAt(1))]
    const registry = new SyncAwareAnchorRegistry(node, table, table.as('b'))
    const ofHoppers = new SyncAwareContainerTransferRegistry(node, hoppers, hoppers.as('b'))
    if (waitsForAdoption) await until(ofHoppers.caughtUp())
    await until(Promise.all([registry.unregister(uuid(1)), registry.register({ ...anchor(2), id: uuid(1) })]))
    await mesh.pass(1_000)
    t.same(await idsIn(node), [1, 9].map(uuid))
    t.equal(node.containerTransfers.peek(uuid(21))?.anchor, uuid(1))
  }
})

t.test('overlapping calls for a refused row take effect in their order', async (t) => {
  const { idsIn, start, until, wrap } = network(t)
  const node = await start('a')
  await until(node.anchors.create({ ...anchor(1), id: uuid(9) }))
  const table = tableOf(anchor(1))
  const registry = await wrap(node, table, table.as('b'))
  const id = uuid(1)
  await until(
    Promise.all([registry.unregister(id), registry.register({ ...anchor(2), id }), registry.unregister(id)]),
  )
  t.same(await idsIn(node), [uuid(9)])
})

t.test('a hopper stays off a foreign anchor that its owner has created anew', async (t) => {
  const { start, until, wrap } = network(t)
  const [owner, node] = [await start('a'), await start('b')]
  await until(owner.anchors.create(anchor(1)))
  const table = tableOf({ ...anchor(1), storage: 'own' })
  const registry = await wrap(node, table, table.as('b'))
  await until(registry.unregister(uuid(1)).then(() => registry.caughtUp()))
  await until(owner.anchors.delete(uuid(1)).then(() => owner.anchors.create(anchor(1))))
  const hoppers = tableOf(hopperAt(1))
  await until(new SyncAwareContainerTransferRegistry(node, hoppers, hoppers.as('b')).caughtUp())
  t.match(hoppers.kept, [{ id: uuid(21), reason: 'refused' }])
})

t.test(
  'rows whose own fields have the names of those that the mesh adds are adopted and reported',
  async (t) => {
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }
    const { idsIn, start, until, wrap } = network(t, { logger })
    const whole = { createdBy: 'old', createdAtMs: 1, updatedBy: 'old', updatedAtMs: 1, version: 7 }
    const ofSteve = { ...anchor(0), createdBy: 'steve', createdAtMs: 1n }
    const table = tableOf(ofSteve, { ...anchor(1), version: 2 }, { ...anchor(2), ...whole }, anchor(3))
    let node = await start('a')
    await wrap(node, table, table.as('a'))
    t.same(await idsIn(node), [0, 1, 2, 3].map(uuid))
    t.same(table.kept, [])
    t.equal(table.rows.get(uuid(0)), ofSteve)
    for (const x of [1, 2, 3]) t.strictSame(table.rows.get(uuid(x)), node.anchors.peek(uuid(x)))

    await until(node.stop())
    node = await start('a')
    await wrap(node, { ...table, revision: () => undefined }, table.as('a'))
    t.equal(table.rows.get(uuid(0)), ofSteve, 'a later start leaves the name alone too')
    t.match(
      warnings.filter((warning) => warning.includes('registry')),
      [
        /0" \(createdBy: steve, createdAtMs: 1\), .*1" \(version: 2\), .*2" \(createdBy: old, .*version: 7\)\. .*metadata/,
      ],
    )
  },
)

for (const change of ['an update', 'a new anchor of its id', 'an edit by hand'] as const)
  t.test(`a row with a creator of its own is replaced after ${change}`, async (t) => {
    const { start, until, wrap } = network(t, { logger: { ...silentLogger } })
    const ofSteve = { ...anchor(0), createdBy: 'steve' }
    const table = tableOf(ofSteve)
    const node = await start('a')
    await (await wrap(node, table, table.as('a'))).close()
    const metadata = { owner: 'steve' }
    if (change === 'an update') await until(node.anchors.update(uuid(0), { metadata }))
    else if (change === 'an edit by hand') table.rows.set(uuid(0), { ...ofSteve, storage: 'other' })
    else await until(node.anchors.delete(uuid(0)).then(() => node.anchors.create({ ...anchor(0), metadata })))
    await wrap(node, table, table.as('a'))
    t.strictSame(table.rows.get(uuid(0)), node.anchors.peek(uuid(0)))
  })

t.test(
  'an anchor on the block of a refused row is reported, and arrives once that row has gone',
  async (t) => {
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }
    const { mesh, start, until, wrap } = network(t, { logger })
    const table = tableOf({ ...anchor(0), owner: 'steve' })
    const registry = await wrap(await start('a'), table, table.as('a'))
    await until(registry.register({ ...anchor(0), id: uuid(1) }))
    t.same(table.ids(), [uuid(0)])
    t.match(warnings.at(-1), /1, but this server's table does not get it.*Unregister that row/)
    await until(registry.unregister(uuid(0)))
    await mesh.pass(1_000)
    t.same(table.ids(), [uuid(1)])
  },
)
