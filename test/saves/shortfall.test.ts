import t from 'tap'
import type { ItemPage } from '../../src/index.js'
import { describeUnsaved, lockedItems } from '../../src/items/withdrawals/locked-items.js'
import { gameOf, move } from '../game-api/virtual-game.js'
import { Bag, carrierOnTwoServers } from './carrier.js'

const message = '40 are with server hub, which is away'
const LOCKED = { amount: 40n, holders: [{ serverId: 'hub', amount: 40n, state: 'away' }], message }
const LOCKED_JSON = { amount: '40', holders: [{ serverId: 'hub', amount: '40', state: 'away' }], message }

/** The vault has 64 coal. The hub has the rights to 40 of them, and the game to the rest. */
async function sharedCoal() {
  const world = await carrierOnTwoServers({ keeper: false })
  world.hub.storage('vault').deposit('coal', 40)
  world.game.storage('vault').deposit('coal', 24)
  await world.mesh.pass(1_000)
  return world
}

t.test('a take tells an empty storage from a full inventory and from the end of its session', async (t) => {
  await using world = await sharedCoal()
  const { game, hub, login, mesh } = world
  const { bag, session, vault } = await login(game)
  const take = async (item: string, most: number) => {
    const { amount, shortfall } = await mesh.passUntil(vault.take(item, most))
    return [amount, shortfall?.reason]
  }
  bag.capacity = 64 + 10
  t.same(await take('coal', 0), [0n, undefined])
  t.same(await take('coal', 4), [4n, undefined])
  t.same(await take('coal', 10), [6n, 'inventory-full'])
  t.same(await take('coal', 10), [0n, 'inventory-full'])
  bag.capacity = 1_000
  t.same(await take('coal', 100), [54n, 'storage-lacks'])
  t.same(await take('never_seen', 1), [0n, 'storage-lacks'])
  hub.storage('vault').deposit('dirt', 1)
  await mesh.pass(1_000)
  const leaving = vault.take('dirt', 1)
  await mesh.passUntil(session.close())
  t.equal((await leaving).shortfall?.reason, 'session-ended')
})

t.test('an inventory that cannot predict its space is found full as well', async (t) => {
  await using world = await sharedCoal()
  const bag = Object.assign(new Bag(), { capacity: 70, spaceFor: () => 1_000 })
  const { vault } = await world.login(world.game, {}, bag)
  t.equal((await vault.take('coal', 10)).shortfall?.reason, 'inventory-full')
})

t.test('takes, trades and pages name the server that is away, in the game API too', async (t) => {
  await using world = await sharedCoal()
  const { game, hub, login, mesh } = world
  const { vault } = await login(game)
  await mesh.passUntil(hub.stop())
  await mesh.pass(1_000)
  const reason = 'rights-unreachable'
  const steps = [{ item: 'coal', take: 30 }]
  await t.rejects(mesh.passUntil(vault.trade(steps)), {
    reason,
    locked: LOCKED,
    message: /hub, which is away/,
  })
  const taken = await mesh.passUntil(vault.take('coal', 64))
  t.same([taken.amount, taken.shortfall], [24n, { reason, message, locked: LOCKED }])
  const shortfall = { reason, message, locked: LOCKED_JSON }
  t.same(JSON.parse(JSON.stringify(await game.storage('vault').take('coal', 1))).shortfall, shortfall)

  const operations = [
    move('take', 'coal', 1),
    { op: 'trade', storage: 'vault', steps },
    { op: 'list', storage: 'vault' },
  ]
  t.has(await gameOf(mesh, game).send({ client: 'game', sequence: 1, operations }), [
    { amount: '0', shortfall },
    { error: { reason, locked: LOCKED_JSON } },
    { entries: [{ quantity: '40', locked: LOCKED_JSON }] },
  ])
})

t.test('a holder that has only just gone silent is slow', async (t) => {
  await using world = await sharedCoal()
  const { game, mesh } = world
  const frozen = mesh.freeze('hub', 500)
  const taking = game.storage('vault').take('coal', 64, { timeoutMs: 200 })
  await frozen
  const { shortfall } = await mesh.passUntil(taking)
  t.same(shortfall?.locked?.holders, [{ serverId: 'hub', amount: 40n, state: 'slow' }])
})

t.test('a window follows servers that come and go, although no quantity changes', async (t) => {
  await using world = await sharedCoal()
  const { game, hub, mesh } = world
  for (const node of [hub, game]) await mesh.passUntil(node.stop())
  const vault = (await mesh.start('game', { keeper: false })).storage('vault')
  vault.deposit('coal', 1)
  let shown: ItemPage | undefined
  void (async () => {
    for await (const page of vault.watch()) shown = page
  })()
  const slotAfter = async (ms: number) => {
    await mesh.pass(ms)
    const { available, locked } = shown!.entries[0]!
    return [available, locked?.message]
  }
  const starting = '24 are out of reach until this server, game, has caught up with its peers'
  t.same(await slotAfter(500), [1n, `${message}; ${starting}`])
  const back = await mesh.start('hub', { keeper: false })
  t.same(await slotAfter(10_000), [25n, undefined])
  await mesh.passUntil(back.stop())
  t.same(await slotAfter(500), [25n, message])
})

t.test('the holders are bounded, and never have more than is out of reach', async (t) => {
  const conditions = { isCertain: () => true, isSuperseded: (replica: string) => replica === 'b@1' }
  const reach = { self: 'a@1', reachable: new Set<string>(), conditions }
  const many = lockedItems(70n, new Map([...'cdefghi'].map((name) => [`${name}@1`, 10])), reach)
  t.equal(many.holders.length, 5)
  t.match(many.message, /; 20 are with other servers$/)
  const overdrawn = lockedItems(1n, new Map(Object.entries({ 'a@1': -9, 'b@1': 10 })), reach)
  t.same(overdrawn.holders, [{ serverId: 'b', amount: 1n, state: 'stranded' }])
})

t.test('a shortfall names each cause of unsaved items once', async (t) => {
  const withheld = 'withheld while the servers compare operation ids'
  t.equal(describeUnsaved(5n, { deposits: 0n, unknown: 2n }), `5 are not saved yet, or ${withheld}`)
  t.equal(describeUnsaved(5n, { deposits: 1n, unknown: 2n }), `5 are not saved yet, or ${withheld}`)
  t.equal(describeUnsaved(5n, { deposits: 1n, unknown: 0n }), `4 are not saved yet; 1 is ${withheld}`)
  t.equal(describeUnsaved(5n, { deposits: 5n, unknown: 2n }), `5 are ${withheld}`)
})
