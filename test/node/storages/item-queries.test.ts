import t from 'tap'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const SWORD = 'minecraft:diamond_sword{damage:5}'

t.test('a storage lists what it is asked for', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  t.same(await mesh.passUntil(vault.list()), {
    entries: [],
    next: undefined,
    previous: undefined,
    total: 0,
    offset: 0,
  })
  vault.deposit('minecraft:stone', 2_000)
  vault.deposit('minecraft:dirt', 10n ** 20n)
  vault.deposit(SWORD, 3)
  vault.deposit('minecraft:apple', 1)
  vault.withdrawNow('minecraft:apple', 1)
  t.same(
    [...vault.items({ has: ['damage'] })].map(({ item }) => item),
    [SWORD],
  )
  const first = await mesh.passUntil(vault.list({ sort: 'quantity', limit: 2, level: 'QUORUM' }))
  t.match(first.entries, [
    { item: 'minecraft:dirt', quantity: 10n ** 20n, attainable: 10n ** 20n },
    { item: 'minecraft:stone', quantity: 2_000n },
  ])
  // Between two pages things change: the next one goes on where the first one ended.
  vault.deposit('minecraft:sand', 5_000)
  const second = await mesh.passUntil(vault.list({ sort: 'quantity', limit: 2, after: first.next! }))
  t.match(second, { entries: [{ item: SWORD }], next: undefined })
  t.match(await mesh.passUntil(vault.readItems({ level: 'LOCAL', prefix: 'minecraft:d' })), { length: 2 })
  t.throws(() => vault.items({ name: 'x' } as never), /unknown option name/)
  await t.rejects(vault.list({ name: 'x' } as never), { code: 'INVALID_ARGUMENT' })
  t.throws(() => vault.changes({ name: 'x' } as never), { code: 'INVALID_ARGUMENT' })
})

t.test('a renamed item is found under its present name, once', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  for (const item of ['grass', 'stone', 'dirt']) vault.deposit(item, 2)
  await mesh.passUntil(node.renames.create('grass', 'short_grass'))
  vault.deposit('grass', 1)
  const pages = []
  for (let after: string | undefined; ; ) {
    const page = await mesh.passUntil(vault.list({ limit: 1, ...(after !== undefined && { after }) }))
    pages.push(page.entries.map(({ item, quantity }) => `${item} ${quantity}`).join())
    after = page.next
    if (after === undefined) break
  }
  t.same(pages, ['minecraft:dirt 2', 'minecraft:short_grass 3', 'minecraft:stone 2'])
  using tx = vault.transaction()
  t.equal(tx.extract('grass', 9), 3n)
  tx.commit()
  t.equal(vault.quantity('short_grass'), 0n)
})

t.test('changes of some items', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  const changes = vault.changes({ items: ['*_sword'] })
  const next = changes.next()
  vault.deposit('minecraft:stone', 1)
  await mesh.pass(1)
  vault.deposit('minecraft:dirt', 1)
  vault.deposit('iron_sword', 2)
  t.match(await mesh.passUntil(next), { value: { item: 'minecraft:iron_sword', quantity: 2n } })
  await changes.return?.()
})

t.test('a batch can be asked about', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  vault.deposit('iron_ingot', 3)
  const recipe = [
    { item: 'iron_ingot', withdraw: 2 },
    { item: 'bucket', deposit: 1, storage: 'tools' },
  ]
  const answer = vault.batch(recipe, { simulate: true, operationId: 'craft-1' })
  await answer.durable
  t.equal(vault.quantity('iron_ingot'), 3n)
  t.equal(node.storage('tools').quantity('bucket'), 0n)
  vault.batch(recipe, { operationId: 'craft-1' })
  t.throws(() => vault.batch(recipe, { simulate: true }), { code: 'INSUFFICIENT_RIGHTS', ownRights: 1n })
  t.throws(() => vault.batch(recipe, { simulated: true } as never), /unknown option simulated/)
  t.equal(node.storage('tools').quantity('bucket'), 1n)
})

t.test('transactions', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  const tools = node.storage('tools')
  vault.deposit('iron_ingot', 5)

  await t.test('commit all, or nothing', async (t) => {
    const tx = vault.transaction()
    t.equal(tx.extract('iron_ingot', 3), 3n)
    t.equal(tx.extract('iron_ingot', 3), 2n, 'what is left')
    t.equal(tx.extract('iron_ingot', 3), 0n)
    t.equal(tx.insert('iron_ingot', 1), 1n)
    t.equal(tx.insert('iron_pickaxe', 1, { storage: 'tools' }), 1n)
    t.equal(vault.quantity('iron_ingot'), 5n, 'nothing has changed yet')
    await mesh.passUntil(tx.commit({ by: 'machine:7' }).durable)
    t.notOk(tx.isOpen)
    t.equal(vault.quantity('iron_ingot'), 1n)
    t.equal(tools.quantity('iron_pickaxe'), 1n)
    for (const call of [() => tx.commit(), () => tx.extract('stone', 1), () => tx.savepoint()])
      t.throws(call, { code: 'INVALID_ARGUMENT', message: /has ended/ })
    tx.abort()
    t.equal(tools.quantity('iron_pickaxe'), 1n)
  })

  await t.test('end with their block', async (t) => {
    {
      using tx = vault.transaction()
      t.equal(tx.extract('iron_ingot', 1), 1n)
    }
    t.equal(vault.quantity('iron_ingot'), 1n)
  })

  await t.test('take back a part', async (t) => {
    using tx = vault.transaction()
    tx.insert('stone', 5)
    const savepoint = tx.savepoint()
    tx.extract('iron_ingot', 1)
    tx.extract('stone', 2)
    tx.rollBack(savepoint)
    t.equal(savepoint.changes, 1)
    tx.insert('dirt', 1)
    tx.rollBack(savepoint)
    t.throws(() => vault.transaction().rollBack(savepoint), /a savepoint of this transaction/)
    tx.commit()
    t.equal(vault.quantity('stone'), 5n)
    t.equal(vault.quantity('dirt'), 0n)
    t.equal(vault.quantity('iron_ingot'), 1n)
  })

  await t.test('say when others were faster', async (t) => {
    using tx = vault.transaction()
    tx.extract('iron_ingot', 1)
    vault.tryWithdraw('iron_ingot', 1)
    t.throws(() => tx.commit(), { code: 'INSUFFICIENT_RIGHTS' })
    t.ok(tx.isOpen)
    vault.deposit('iron_ingot', 1)
    tx.commit()
    t.equal(vault.quantity('iron_ingot'), 0n)
  })

  await t.test('refuse what makes no sense', async (t) => {
    using tx = vault.transaction()
    t.throws(() => tx.extract('stone', 0), { code: 'INVALID_ARGUMENT' })
    t.throws(() => tx.insert('stone', -1), { code: 'INVALID_ARGUMENT' })
    t.throws(() => tx.insert('No Item', 1), { code: 'INVALID_ARGUMENT' })
    t.throws(() => tx.insert('stone', 1, { storage: ' ' }), { code: 'INVALID_ARGUMENT' })
    t.throws(() => tx.insert('stone', 1, { into: 'tools' } as never), /unknown option into/)
    for (let kind = 0; kind < 256; kind++) tx.insert(`mod:item_${kind}`, 1)
    t.throws(() => tx.insert('stone', 1), /256 items/)
    t.equal(tx.insert('mod:item_7', 1), 1n)
    const nothing = vault.transaction().commit()
    await nothing.durable
    t.equal(nothing.amount, 0n)
  })
})
