import t, { type Test } from 'tap'
import { type ContainerTransferChanges, SyncAwareTransferRegistry } from '../../../src/index.js'
import { gameOf } from '../../game-api/virtual-game.js'
import { until } from '../../until.js'
import { meshAfter, virtualMesh } from '../virtual-mesh.js'

const at = (y: number, world = 'overworld') => ({ world, position: { x: 0, y, z: 0 } })
const metadata = { owner: 'ann' }

async function twoAnchors(t: Test) {
  const { mesh, nodes } = await meshAfter(t, 1_000, 'a')
  const [node] = nodes
  const from = await mesh.passUntil(
    node.anchors.create({ storage: 'mine', ownWorld: true, metadata, ...at(1) }),
  )
  const to = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...at(2) }))
  const hopper = (settings: ContainerTransferChanges) =>
    mesh.passUntil(
      node.containerTransfers.create({ anchor: to.id, direction: 'output', ...at(3), ...settings }),
    )
  return { mesh, node, anchor: from, ends: { from: from.id, to: to.id }, hopper }
}

t.test('an update leaves undefined fields alone', async (t) => {
  const { anchor, ends, hopper, mesh, node } = await twoAnchors(t)
  const settings = { items: ['ruby'], rate: 3, leaveInStorage: 5, enabled: false, metadata }
  const ofHopper = { ...settings, direction: 'output', filter: 'blacklist', keepInContainer: 2 } as const
  const ofStorage = { capacity: { items: 9 }, metadata }
  for (const [collection, before, fields] of [
    [node.anchors, anchor, ['storage', 'ownWorld', 'world', 'position', 'metadata']],
    [
      node.transfers,
      await mesh.passUntil(node.transfers.create({ ...ends, ...settings })),
      Object.keys(settings),
    ],
    [node.containerTransfers, await hopper(ofHopper), Object.keys(ofHopper)],
    [
      node.storages,
      await mesh.passUntil(node.storages.create({ id: 'vault', ...ofStorage })),
      Object.keys(ofStorage),
    ],
  ] as const) {
    const untouched = Object.fromEntries(fields.map((field) => [field, undefined]))
    const after = await mesh.passUntil<object>(collection.update(before.id, untouched))
    t.strictSame({ ...after, version: before.version, updatedAtMs: before.updatedAtMs }, { ...before })
  }
})

t.test('a first list is a whitelist, unless a blacklist was chosen', async (t) => {
  const { hopper, mesh, node } = await twoAnchors(t)
  const kindAfter = async (settings: ContainerTransferChanges, ...updates: ContainerTransferChanges[]) => {
    const { id } = await hopper(settings)
    for (const changes of updates) await mesh.passUntil(node.containerTransfers.update(id, changes))
    return node.containerTransfers.peek(id)!.filter
  }
  const items = ['cobblestone']
  t.equal(await kindAfter({}, { items }), 'whitelist')
  t.equal(await kindAfter({}, { keepInContainer: 1 }, { items: [] }, { items }), 'whitelist')
  t.equal(await kindAfter({}, { items: [] }), 'blacklist', 'without a list it still moves everything')
  t.equal(await kindAfter({}, { items, filter: 'blacklist' }), 'blacklist')
  t.equal(await kindAfter({}, { filter: 'blacklist' }, { items }), 'blacklist')
  t.equal(await kindAfter({ filter: 'blacklist' }, { keepInContainer: 1 }, { items }), 'blacklist')
  t.equal(await kindAfter({ filter: 'blacklist', items }, { items: [] }, { items }), 'blacklist')
})

t.test('filters keep their meaning when a rename ends', async (t) => {
  const { ends, hopper, mesh, node } = await twoAnchors(t)
  const blacklist = await hopper({ filter: 'blacklist', items: ['ruby', 'ruby{cut:1}'] })
  const unrelated = await hopper({ items: ['r*', 'coal'] })
  const full = await hopper({ items: ['rub*', ...Array.from({ length: 63 }, (_, kind) => `kind_${kind}`)] })
  const transfer = await mesh.passUntil(node.transfers.create({ ...ends, items: ['!rub*'] }))
  await mesh.passUntil(node.renames.create('ruby', 'red_gem'))
  await t.rejects(mesh.passUntil(node.renames.delete('ruby')), {
    code: 'CONFLICT',
    message: new RegExp(full.id),
  })
  await mesh.passUntil(node.containerTransfers.delete(full.id))
  await mesh.passUntil(node.renames.delete('ruby'))

  t.match(node.containerTransfers.peek(blacklist.id), {
    filter: 'blacklist',
    items: ['minecraft:red_gem', 'minecraft:red_gem{cut:1}'],
  })
  t.same(node.containerTransfers.peek(unrelated.id), unrelated)
  const vault = node.storage('vault')
  for (const item of ['red_gem{cut:2}', 'red_gem_block', 'rubber']) vault.deposit(item, 1)
  const { items } = (await node.transfers.get(transfer.id))!
  t.match([...vault.items({ items })], [{ item: 'minecraft:red_gem_block' }])
})

t.test('filters keep their meaning when upper-case ids are separated', async (t) => {
  const { hopper, mesh, node } = await twoAnchors(t)
  const { id } = await hopper({ items: ['RUBY', '*_SWORD', 'mod:GEM_*'] })
  await mesh.passUntil(node.renames.mergeUpperCase())
  await mesh.passUntil(node.renames.separateUpperCase())
  t.same(node.containerTransfers.peek(id)!.items, [
    '*_SWORD',
    'minecraft:*_sword',
    'minecraft:ruby',
    'mod:GEM_*',
  ])
})

for (const holder of ['here', 'elsewhere', 'away'])
  t.test(`changes() shows a renamed item once while its rights are ${holder}`, async (t) => {
    const { mesh, nodes } = await meshAfter(t, 5_000, 'abc')
    const [a, b] = nodes
    const display: Record<string, bigint> = {}
    let last: bigint | undefined
    void (async () => {
      for await (const { item, quantity } of a.storage('vault').changes({ items: ['grass'] })) {
        display[item] = quantity
        last = quantity
      }
    })()
    const depositor = holder === 'here' ? a : b
    depositor.storage('vault').deposit('grass', 10)
    await mesh.pass(1_000)
    if (holder === 'away') mesh.crash('b')
    await mesh.passUntil(a.renames.create('grass', 'short_grass'))
    await mesh.pass(10_000)
    t.strictSame([display, last], [{ 'minecraft:grass': 0n, 'minecraft:short_grass': 10n }, 10n])
  })

t.test('a drain reports the items that a deleted transfer brings back', async (t) => {
  const mesh = virtualMesh(t)
  const south = await mesh.start('south', { worlds: ['overworld'] })
  await mesh.start('north', { worlds: ['nether'] })
  const from = await mesh.passUntil(south.anchors.create({ storage: 'mine', ownWorld: true, ...at(1) }))
  const to = await mesh.passUntil(
    south.anchors.create({ storage: 'oven', ownWorld: true, ...at(1, 'nether') }),
  )
  await mesh.passUntil(south.storages.create({ id: 'oven', world: 'nether', capacity: { items: 10 } }))
  await mesh.passUntil(south.transfers.create({ from: from.id, to: to.id, items: ['coal'] }))
  const mine = south.storageOf(from)
  mine.deposit('coal', 500)
  await mesh.pass(8_000)
  const first = await mesh.passUntil(mine.drain())
  t.same(first.remaining, [], 'the items of a living transfer belong to its target')
  const quantity = 490n - first.removed[0]!.amount

  await mesh.passUntil(south.anchors.delete(from.id, { cascade: true }))
  t.match((await mesh.passUntil(mine.drain())).remaining, [
    { item: 'minecraft:coal', quantity, attainable: 0n },
  ])
  t.same(
    (await mesh.passUntil(south.storage('mine').drain())).remaining,
    [],
    'a shared storage of the same id',
  )
  await until(() => mine.quantity('coal'), { is: quantity, mesh })
  t.match(await mesh.passUntil(mine.drain()), { removed: [{ amount: quantity }], remaining: [] })
})

t.test('updates through the game API follow the same rules', async (t) => {
  const { hopper, mesh, node } = await twoAnchors(t)
  const { call } = gameOf(mesh, node)
  const { id } = await hopper({ enabled: false, leaveInStorage: 5 })
  await call({ op: 'containerTransfers.update', id, items: ['coal'] })
  t.has(node.containerTransfers.peek(id), { filter: 'whitelist', enabled: false, leaveInStorage: 5 })
  await mesh.passUntil(node.storages.create({ id: 'vault', metadata }))
  t.has(await call({ op: 'storages.update', id: 'vault' }), { entity: { metadata } })
})

t.test('an anchor takes along a transfer that gets its first stock level during the deletion', async (t) => {
  for (const kind of ['transfers', 'containerTransfers'] as const) {
    const { ends, hopper, mesh, node } = await twoAnchors(t)
    const { id } = await (kind === 'transfers'
      ? mesh.passUntil(node.transfers.create({ ...ends, items: ['ruby'] }))
      : hopper({}))
    await mesh.passUntil(
      Promise.all([
        node[kind].update(id, { leaveInStorage: 5 }),
        node.anchors.delete(ends.to, { cascade: true }),
      ]),
    )
    t.equal(await node[kind].get(id), undefined, kind)
  }
})

t.test('an interrupted adoption takes a first stock level for an update, and not for a clash', async (t) => {
  const { ends, mesh, node } = await twoAnchors(t)
  const content = { ...ends, items: ['ruby'] }
  const { id } = await mesh.passUntil(node.transfers.create(content))
  await mesh.pass(100)
  await mesh.passUntil(node.transfers.update(id, { leaveInStorage: 5 }))
  const told: unknown[] = []
  const registry = new SyncAwareTransferRegistry(
    node,
    {
      ids: () => [id],
      register: ({ leaveInStorage }) => void told.push(leaveInStorage),
      unregister: () => void told.push('removed'),
    },
    { adopt: { table: 'a', rows: () => [{ id, ...content }] }, onKept: ({ reason }) => told.push(reason) },
  )
  await mesh.passUntil(registry.caughtUp())
  t.same(told, [5])
})
