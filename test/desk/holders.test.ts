import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { folderSaves, type HolderOptions, memorySaves } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { TestMesh } from '../../src/testing.js'
import { awakeStorages, ORE, sleepyMesh, stock, untilAsleep, VAULTS } from '../durable/dormant/vaults.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'

const FIRST = { replaces: null }
const boxOf = (inner: string, name = '') => `box{name:"${name}",container:[{slot:0,item:${inner}}]}`

t.test('one search ranks storages and saves, by a prefix and up to a limit', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const store = memorySaves()
  const write = (id: string, state: unknown) => store.of(id).write({ state, mark: 'any' }, FIRST)
  const rank = async (pattern: string, options: HolderOptions = {}) => {
    const { count, holders, total } = await mesh.passUntil(node.holders(pattern, options))
    return `${count} have ${total}: ${holders.map(({ id, kind, quantity }) => `${kind} ${id} ${quantity}`).join(', ')}`
  }
  node.storage('bank:ann').deposit('gold', 30)
  node.storage('bank:ann').deposit('gold{minted:1}', 5)
  node.storage('bank:bob').deposit(boxOf('{id:"gold",count:10}'), 2)
  node.storage('chest').deposit('gold', 1_000)
  node.storage('chest').deposit(boxOf('{id:"sword",components:{serial:17,damage:3}}', 'x'.repeat(2_000)), 1)
  await write('cat', { gold: 20, 'sword[serial=18]': 1, 'no item!{': 3 })
  const debts = [{ text: 'minecraft:gold', amount: '-10' }]
  await write('dan', {
    siloMeshSave: 1,
    state: { 'minecraft:gold': 60, [boxOf('{id:"sword",tag:{serial:17}}')]: 1 },
    debts,
  })

  t.equal(await rank('gold', { limit: 2 }), '3 have 1055: storage chest 1000, storage bank:ann 35')
  t.equal(
    await rank('gold', { prefix: 'bank:', saves: { store } }),
    '4 have 125: player dan 50, storage bank:ann 35, storage bank:bob 20, player cat 20',
  )
  t.equal(await rank('*{serial:17}', { saves: { store } }), '2 have 2: storage chest 1, player dan 1')
  for (const options of [
    { limit: 0 },
    { prefix: 1 },
    { saves: store },
    { saves: { store: store.of('cat') } },
  ])
    await t.rejects(node.holders('gold', options as never), { code: 'INVALID_ARGUMENT' })
  await t.rejects(node.holders('gold', { signal: AbortSignal.abort() }), { code: 'ABORTED' })
})

t.test('saves that cannot be read are counted, and a lister that reads none is an error', async (t) => {
  const node = await new LoopbackMesh(t).start('a')
  const folder = t.testdir()
  const store = folderSaves(folder)
  await store.of('damaged').write({ state: {}, mark: 'any' }, FIRST)
  writeFileSync(join(folder, readdirSync(folder)[0]!, 'save.json'), '{')
  await store.of('ann').write({ state: { bag: [{ item: 'gold', amount: 7 }] }, mark: 'any' }, FIRST)
  await store.of('old').write({ state: { bag: null }, mark: 'any' }, FIRST)
  const itemsOf = ({ bag }: { bag: [] }) => bag
  t.match(await node.holders('gold', { saves: { store, itemsOf } }), { total: 7n, unreadable: 2 })
  await t.rejects(node.holders('gold', { saves: { store } }), /must lend saves.itemsOf/)
})

t.test('a ranking leaves dormant storages dormant', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  stock(node)
  await untilAsleep(mesh, node)
  t.match(await node.holders(ORE, { limit: 1 }), {
    count: VAULTS,
    holders: [{ id: 'vault-11', quantity: 111n }],
  })
  t.equal((await node.holders('*{pages:"short"}')).count, 0)
  t.equal((await node.holders('*_book')).count, VAULTS)
  t.strictSame(awakeStorages(node), [])
})

t.test('the ledgers of all servers follow a sword as it wears and travels in a box', async (t) => {
  await using mesh = new TestMesh()
  mesh.tuning = { cellFreeingMs: 1_000 }
  const b = await mesh.start('b', { ledger: {} })
  const box = b.item(boxOf('{id:"sword",components:{serial:17,damage:9}}', 'x'.repeat(2_000)))
  b.storage('mail').deposit(box, 1, { by: 'ann' })
  await mesh.passUntil(b.storage('mail').take(box, 1, { by: 'bob' }))
  const isForgotten = () => coreOf(b).vocabulary.definitionOf!(box.key) === undefined
  await until(isForgotten, { mesh, stepMs: 5_000, timeoutMs: 300_000 })
  b.storage('vault').deposit('sword{damage:5,serial:17}', 1)
  b.storage('vault').deposit(boxOf('{id:"sword",components:{serial:18}}'), 1)
  const a = await mesh.start('a', { ledger: {} })
  a.storage('forge').deposit('sword{serial:17}', 1)
  a.storage('forge').deposit('sword{serial:18}', 1)
  await mesh.pass(1_000)

  const pattern = 'sword{serial:17}'
  const found = async (options = {}) => {
    const { entries } = await mesh.passUntil(a.ledger.search({ pattern, ...options }))
    return entries.map((entry) => entry.type !== 'gap' && `${entry.type} ${entry.storage}`)
  }
  t.strictSame(await found(), ['deposit mail', 'withdraw mail', 'deposit vault', 'deposit forge'])
  t.strictSame(await found({ by: 'bob' }), ['withdraw mail'])
  t.equal((await mesh.passUntil(a.ledger.sums({ pattern }))).total, 3)
  const own = async () => {
    const items = []
    for await (const entry of a.ledger.entries({ pattern })) items.push(entry.type !== 'gap' && entry.item)
    return items
  }
  t.strictSame(await mesh.passUntil(own()), ['minecraft:sword{serial:17}'])
})
