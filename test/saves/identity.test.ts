import t from 'tap'
import { withoutWithholding } from '../node/unprotected-peer.js'
import { Bag, carrierOnTwoServers, type Items } from './carrier.js'
import { recommendedNetwork } from './database.js'

const sword = (wear: number, serial = 7) => `minecraft:sword{serial:${serial},wear:${wear}}`
const box = (data: string) => `minecraft:box{${data},serial:7}`
const IDENTITY = { identityComponent: 'serial' }
const ENCHANTED = 'minecraft:sword{Enchantments:[{id:"sharpness",lvl:5}],serial:7}'
const modified = (wear: number) =>
  `minecraft:sword{attribute_modifiers:[{amount:9,id:"bonus"}],data:{item:"excalibur",wear:${wear}},serial:7}`
const FILLED = [
  'container:[{item:{id:"gold"},slot:0}]',
  'bundle_contents:[{id:"gold"}]',
  'BlockEntityTag:{Items:[{Count:true,id:"gold"}]}',
  'contents:{gold:5}',
  'pockets:[{count:3,id:"gold"}]',
  'pockets:[{amount:3,type:"gold"}]',
  'item:{id:"gold"}',
  'count:64,item:"gold"',
].map(box)

/** What the inventory holds and is owed at a login, and what remains of both. */
const CASES: [name: string, holds: Items, owed: Items, left: Items, open: Items][] = [
  ['a worn item', { [sword(1)]: 1, [sword(1, 8)]: 1 }, { [sword(0)]: -1 }, { [sword(1, 8)]: 1 }, {}],
  ['an enchanted item', { [ENCHANTED]: 1 }, { [sword(0)]: -1 }, {}, {}],
  ['an item whose unchanged data looks like a stack', { [modified(1)]: 1 }, { [modified(0)]: -1 }, {}, {}],
  ['the exact match first', { [sword(1)]: 1, [sword(0)]: 1 }, { [sword(0)]: -1 }, { [sword(1)]: 1 }, {}],
  ['only one', { [sword(1)]: 1, [sword(2)]: 1 }, { [sword(0)]: -1 }, { [sword(2)]: 1 }, {}],
  [
    'not the exact match of another debt',
    { [sword(1)]: 1 },
    { [sword(0)]: -1, [sword(1)]: -1 },
    {},
    { [sword(0)]: -1 },
  ],
  ['an item that is due in an earlier state', {}, { [sword(0)]: 1, [sword(1)]: -1 }, {}, {}],
  ['a box with empty slots', { [box('items:[{},{}]')]: 1 }, { [box('color:1')]: -1 }, {}, {}],
  ['a reforged item', { [modified(0).replace('amount:9', 'amount:10')]: 1 }, { [modified(0)]: -1 }, {}, {}],
  ['an empty box', { [box('container:[]')]: 1 }, { [box('color:1')]: -1 }, {}, {}],
]
const UNTOUCHED: [holds: string, owed: string][] = [
  ['minecraft:axe{serial:7,wear:1}', sword(0)],
  ['minecraft:sword{wear:1}', sword(0)],
  ['minecraft:sword{wear:1}', 'minecraft:sword{wear:0}'],
  [sword(1), 'minecraft:sword'],
  ...FILLED.map((filled): [string, string] => [filled, box('color:1')]),
]

t.test('what a debt takes', async (t) => {
  await using world = await carrierOnTwoServers()
  const settled = async (holds: Items, owed: Items, options: object) => {
    const debts = Object.entries(owed).map(([text, amount]) => ({ text, amount: String(amount) }))
    world.row.stored = { state: { siloMeshSave: 1, state: holds, debts }, mark: null }
    const { bag, session } = await world.login(world.game, options, new Bag())
    const open = Object.fromEntries(session.debts.map(({ amount, text }) => [text, Number(amount)]))
    await world.mesh.passUntil(session.close())
    return [bag.items, open]
  }
  for (const [name, holds, owed, ...rest] of CASES)
    t.strictSame(await settled(holds, owed, IDENTITY), rest, name)
  for (const [holds, owed] of UNTOUCHED) {
    t.equal(world.game.item(holds).text, holds, 'the bag can give this item')
    const before = [{ [holds]: 1 }, { [owed]: -1 }] as const
    t.strictSame(await settled(...before, IDENTITY), before, `${owed} does not take ${holds}`)
  }
  const worn = [{ [sword(1)]: 1 }, { [sword(0)]: -1 }] as const
  t.strictSame(await settled(...worn, {}), worn, 'nothing changes without the option')
  t.strictSame(await settled(...worn, { identityComponent: 'minecraft:serial' }), [{}, {}])

  for (const identityComponent of ['', ['serial'] as never])
    await t.rejects(world.login(world.game, { identityComponent }), /must be the name of a component/)
})

t.test('a sword that was sold before a crash is taken back although it has worn since', async (t) => {
  await using world = await recommendedNetwork()
  const { database, hub, lobby, login, mesh, mine, start } = world
  withoutWithholding(mine)
  const seller = await login(mine, 'ann', IDENTITY)
  const buyer = await login(hub, 'bob')
  seller.bag.items = { [sword(0)]: 1 }
  await mesh.passUntil(seller.session.save())
  const stored = database.rows.get('ann')!
  database.mode = 'silent'
  seller.vault.insert(sword(0), 1)
  await mesh.pass(500)
  database.mode = 'up'
  await mesh.passUntil(buyer.vault.take(sword(0), 1))
  mesh.crash('mine')
  t.equal(database.rows.get('ann'), stored)

  const later = await login(lobby, 'ann', IDENTITY)
  later.bag.items = { [sword(1)]: 1 }
  await start('mine')
  await mesh.pass(20_000)
  t.same([later.bag.items, later.session.debts, buyer.bag.items[sword(0)]], [{}, [], 1])
})
