import t from 'tap'
import { revisionOf, stillHolds } from '../../src/desk/core/revision.js'
import { type ItemAmount, type ItemCounts, memorySaves, type RestoreOptions } from '../../src/index.js'
import { SupportNotes } from '../../src/saves/session/support-notes.js'
import { TestMesh } from '../../src/testing.js'
import { gameOn, storedItems } from './game.js'

const sword = (wear = 0, uid = 1) => `a:sword{uid:${uid},wear:${wear}}`
const box = (...ids: string[]) => `a:box{items:[${ids.map((id) => `{count:1,id:${JSON.stringify(id)}}`)}]}`
const shown = (counts: readonly ItemAmount[]) => counts.map(({ amount, item }) => `${amount} ${item}`)

const without = (items: ItemCounts) =>
  Object.fromEntries(Object.entries(items).map(([item, count]) => [item, -count]))

/** Ann has logged out with the kit, on a server whose game tells unique items by `uid`. */
async function network(kit: ItemCounts, options: object = { identityComponent: 'uid' }) {
  const mesh = new TestMesh()
  const store = memorySaves({ keepEarlier: {} })
  const { logIn, node, saves } = gameOn(await mesh.start('a', { ledger: {} }), store)
  type Login = Awaited<ReturnType<typeof logIn>>
  /** The player's inventory changes by `changes` outside storages, and then `act` runs. */
  const play = async (player: string, changes: ItemCounts, act?: (login: Login) => unknown) => {
    const login = await mesh.passUntil(logIn(player, {}, options))
    for (const [item, amount] of Object.entries(changes)) {
      login.items[item] = (login.items[item] ?? 0) + amount
      if (login.items[item] === 0) delete login.items[item]
    }
    await mesh.passUntil(Promise.resolve(act?.(login)))
    await mesh.passUntil(login.session.close())
    await mesh.pass(1_000)
  }
  await play('ann', kit)
  const to = (await store.earlier('ann'))[0]!.id
  const restore = (more: Partial<RestoreOptions> = {}) =>
    mesh.passUntil(node.players.restore('ann', { to, saves, ...more }))
  const items = () => storedItems(store, 'ann')
  return { mesh, node, store, saves, to, play, restore, items, [Symbol.asyncDispose]: () => mesh.stop() }
}

t.test('a worn item that was banked is the earlier one, and needs no consent', async (t) => {
  await using world = await network({ [sword()]: 1, 'a:helm': 1 })
  await world.play('ann', { [sword()]: -1, [sword(7)]: 1, 'a:helm': -1 }, ({ session }) =>
    session.storage('bank').insert(sword(7), 1),
  )
  t.match(await world.restore(), { needsConsent: false, unpaid: { length: 0 }, withheld: { length: 0 } })
  t.strictSame(await world.items(), { 'a:helm': 1 })
})

t.test(
  'a unique box that was filled and banked does not return, and its contents need consent',
  async (t) => {
    const [empty, filled] = ['a:bag{uid:5}', 'a:bag{items:[{count:9,id:"a:gem"}],uid:5}']
    await using world = await network({ [empty]: 1, 'a:gem': 9 })
    await world.play('ann', { [empty]: -1, 'a:gem': -9, [filled]: 1 }, ({ session }) =>
      session.storage('bank').insert(filled, 1),
    )
    await t.rejects(world.restore(), /cannot pay for the a:bag/)
    t.strictSame(shown((await world.restore({ acceptDoubling: true })).changes), ['9 a:gem'])
  },
)

t.test('an item that somebody still has is left out until the owner consents to that item', async (t) => {
  const stolen = { [sword(0, 1)]: 1, [sword(0, 2)]: 1, [sword(0, 3)]: 1, [sword(0, 4)]: 1, 'a:gold': 5 }
  await using world = await network(stolen)
  await world.play('ann', without(stolen))
  await world.play('thief', { [sword(9, 1)]: 1, [sword(3, 2)]: 1, [box(sword(1, 3))]: 1 }, ({ session }) =>
    session.storage('stash').insert(sword(3, 2), 1),
  )
  const { changes, unsearched, withheld } = await world.restore({ acceptDoubling: true })
  t.strictSame(shown(changes), ['5 a:gold', `1 ${sword(0, 4)}`])
  t.match(withheld, [
    { item: sword(0, 1), cause: 'held', reason: 'it is now with player thief' },
    { item: sword(0, 2), holders: [{ kind: 'storage', id: 'stash', quantity: 1n }] },
    { item: sword(0, 3), holders: [{ kind: 'player', id: 'thief' }] },
  ])
  t.strictSame(unsearched, [])
  t.strictSame((await world.restore()).changes, [])
  t.strictSame(shown((await world.restore({ acceptItems: [sword(0, 2)] })).changes), [`1 ${sword(0, 2)}`])
})

t.test('a box stays as it is if the earlier one holds a unique item that somebody has', async (t) => {
  const [full, robbed] = [box(sword(), 'a:dirt'), box('a:dirt')]
  await using world = await network({ [full]: 1 })
  await world.play('ann', { [full]: -1, [robbed]: 1 })
  await world.play('thief', { [sword(2)]: 1 })
  const { changes, withheld } = await world.restore()
  t.strictSame(changes, [])
  t.match(
    withheld.toSorted((left, right) => Number(left.amount - right.amount)),
    [
      { amount: -1n, follows: world.node.item(full).key },
      { reason: 'an item in it is now with player thief' },
    ],
  )
  await world.restore({ acceptItems: [world.node.item(full).key] })
  t.strictSame(await world.items(), { [world.node.item(full).text]: 1 })
})

t.test('the plan says where it could not look', async (t) => {
  await using world = await network({ [sword()]: 1 })
  await world.mesh.passUntil((await world.mesh.start('far', { role: 'member', worlds: ['end'] })).ready)
  await world.play('ann', { [sword()]: -1 })
  world.mesh.crash('far')
  await world.mesh.pass(60_000)
  t.match((await world.restore()).unsearched, [/the world end/, /server far, which is away/])
})

t.test('a restore that is limited to a pattern keeps what the player has gained', async (t) => {
  await using world = await network({ [sword(0, 1)]: 1, [sword(0, 2)]: 1, 'a:gold': 5 })
  const since = {
    [sword(0, 1)]: -1,
    [sword(0, 2)]: -1,
    [sword(4, 2)]: 1,
    [sword(0, 9)]: 1,
    'a:gold': -5,
    'a:ore': 7,
  }
  await world.play('ann', since, ({ session }) => session.storage('bank').insert('a:ore', 3))
  const { withheld } = await world.restore({ pattern: 'a:sword' })
  t.match(withheld, [{ item: sword(0, 2), reason: 'it is now with player ann' }])
  t.same(await world.items(), { [sword(0, 1)]: 1, [sword(4, 2)]: 1, [sword(0, 9)]: 1, 'a:ore': 4 })
})

t.test('without identities, a pattern does not return what the player may have worn', async (t) => {
  await using world = await network({ [sword()]: 1, 'a:gold': 5 }, {})
  await world.play('ann', { [sword()]: -1, [sword(4)]: 1, 'a:gold': -5 })
  t.match(await world.restore({ pattern: '*' }), {
    changes: [{ item: 'a:gold' }],
    withheld: [{ cause: 'doubt' }],
  })
  await t.rejects(world.restore({ pattern: '*' }), /may be or hold the same item/)
})

for (const [what, earlier, now] of [
  ['gone into', { [box(sword())]: 1, [sword(0, 2)]: 1, 'a:gem': 1 }, { [box(sword(0, 2), 'a:gem')]: 1 }],
  ['come out of', { [box(sword(), sword(0, 2), 'a:gem')]: 1 }, { [sword(0, 2)]: 1, 'a:gem': 1 }],
] as [string, ItemCounts, ItemCounts][])
  t.test(`what has ${what} a box that is left out stays where it is`, async (t) => {
    await using world = await network({ ...earlier, 'a:gold': 5 })
    await world.play('ann', { ...without(earlier), ...now, 'a:gold': -5 })
    await world.play('thief', { [sword(2)]: 1 })
    t.strictSame(shown((await world.restore()).changes), ['5 a:gold'])
  })

for (const wear of [0, 7])
  t.test(
    `an item that came back through a storage with wear ${wear}, and was lost again, returns once`,
    async (t) => {
      await using world = await network({ [sword()]: 1 })
      await world.play('ann', { [sword()]: -1 })
      world.node.storage('mailbox').deposit(sword(wear), 1)
      await world.play('ann', {}, ({ session }) => session.storage('mailbox').take(sword(wear), 1))
      await world.play('ann', { [sword(wear)]: -1 })
      t.match(await world.restore(), { withheld: [{ item: sword(wear), amount: 1n }] })
      await world.restore()
      t.same(await world.items(), { [sword()]: 1 })
    },
  )

t.test('a plan is outdated once the holder of a withheld item has given it up', async (t) => {
  await using world = await network({ [sword()]: 1, 'a:gold': 5 })
  const { mesh, node, saves, to } = world
  await world.play('ann', { [sword()]: -1, 'a:gold': -5 })
  await world.play('thief', { [sword()]: 1 })
  const { revision } = await mesh.passUntil(node.players.planRestore('ann', { to, saves }))
  await world.play('thief', { [sword()]: -1 })
  await t.rejects(world.restore({ revision }), /has changed since the plan/)
})

t.test("saves that name no identity are restored by that of the server's sessions", async (t) => {
  await using world = await network({ [sword()]: 1 }, {})
  const { mesh, node, store, to } = world
  await world.play('ann', { [sword()]: -1 })
  await world.play('thief', { [sword(3)]: 1 })
  const { saves } = gameOn(node, store, {}, { identityComponent: 'uid' })
  const restore = () => mesh.passUntil(node.players.restore('ann', { to, saves }))
  await t.rejects(restore(), /try again/)
  t.match(await restore(), { changes: [], withheld: [{ item: sword() }] })
})

t.test('a pattern does not return what the player has only put into a box', async (t) => {
  await using world = await network({ 'a:gem': 1, [box()]: 1 })
  await world.play('ann', { 'a:gem': -1, [box()]: -1, [box('a:gem')]: 1 })
  await t.rejects(world.restore({ pattern: 'a:gem' }), /may be or hold the same item/)
})

t.test('replacing a damaged save needs consent if the player would lose a box', async (t) => {
  await using world = await network({ [box(sword(), sword(0, 2))]: 1 })
  await world.play('friend', { [sword()]: 1 })
  const { mark, state } = (await world.store.of('ann').read())!
  await world.store.of('ann').write({ state, mark: 'cut' }, { replaces: mark })
  await t.rejects(world.restore(), /the player loses a:box.* with all that is in it/)
})

t.test('an item that was unpacked, worn and banked needs no consent for the rest', async (t) => {
  await using world = await network({ [box(sword())]: 1, 'a:gold': 5 })
  await world.play('ann', { [box(sword())]: -1, [box()]: 1, [sword(3)]: 1, 'a:gold': -5 }, ({ session }) =>
    session.storage('bank').insert(sword(3), 1),
  )
  t.strictSame(shown((await world.restore()).changes), ['5 a:gold'])
})

t.test('a box whose unpacked item has gone through a storage, and is not found, needs consent', async (t) => {
  await using world = await network({ [box(sword())]: 1 })
  await world.play('ann', { [box(sword())]: -1, [sword()]: 1 }, ({ session }) =>
    session.storage('market').insert(sword(), 1),
  )
  world.node.storage('market').tryWithdraw(sword(), 1)
  await t.rejects(world.restore(), /cannot pay for the a:sword/)
})

t.test('a box that the owner accepts returns, although another one is left out', async (t) => {
  const [first, second] = [box(sword(0, 1)), box(sword(0, 2))]
  await using world = await network({ [first]: 1, [second]: 1 })
  await world.play('ann', { [first]: -1, [second]: -1, [box()]: 1 })
  await world.play('thief', { [sword(0, 1)]: 1, [sword(0, 2)]: 1 })
  const { key } = world.node.item(first)
  t.strictSame(shown((await world.restore({ acceptItems: [key] })).changes), [`1 ${key}`])
})

t.test('an item is not cut for the sake of a box that is left out itself', async (t) => {
  const both = box(sword(), sword(0, 2))
  await using world = await network({ [sword()]: 1 })
  world.node.storage('mailbox').deposit(both, 1)
  await world.play('ann', { [sword()]: -1 }, ({ session }) => session.storage('mailbox').take(both, 1))
  await world.play('ann', { [world.node.item(both).text]: -1 })
  await world.play('thief', { [sword(0, 2)]: 1 })
  t.strictSame(shown((await world.restore()).changes), [`1 ${sword()}`])
})

t.test('a revision ends when a doubt turns into a holder, and serves another earlier save', async (t) => {
  const none = { held: new Map(), doubts: new Map() }
  const of = (cause: 'held' | 'doubt', earlier = 'one') => {
    const objections = new Map([[sword(), { cause, reason: '', findings: [] }]])
    return revisionOf('mark', earlier, { ...none, [cause === 'held' ? 'held' : 'doubts']: objections })
  }
  t.equal(stillHolds(of('doubt'), of('held')), false)
  t.equal(stillHolds(of('doubt'), of('held', 'other')), true)
  t.equal(stillHolds(of('held'), revisionOf('later', 'other', none)), false)
})

t.test('the first restore on a server learns the identity from a session, for a save of 0.6.0', async (t) => {
  const notes = t.capture(SupportNotes.prototype, 'loaded')
  await using world = await network({ 'a:gem': 1 })
  const { mesh, store, to } = world
  await world.play('ann', { 'a:gem': -1 })
  notes.restore()
  const fresh = await mesh.start('fresh', { ledger: {} })
  await mesh.passUntil(fresh.ready)
  const { saves } = gameOn(fresh, store, {}, { identityComponent: 'uid' })
  const { changes } = await mesh.passUntil(fresh.players.restore('ann', { to, saves, acceptDoubling: true }))
  t.strictSame(shown(changes), ['1 a:gem'])
})

t.test('an accepted box needs further consent if the player keeps some of its contents', async (t) => {
  const [first, second, kept] = [box(sword(0, 1), sword(0, 3)), box(sword(0, 2)), box(sword(0, 3))]
  await using world = await network({ [first]: 1, [second]: 1 })
  await world.play('ann', { [first]: -1, [second]: -1, [kept]: 1 })
  await world.play('thief', { [sword(0, 1)]: 1, [sword(0, 2)]: 1 })
  const keysOf = (...items: string[]) => items.map((item) => world.node.item(item).key)
  await t.rejects(world.restore({ acceptItems: keysOf(first) }), /some of that also returns/)
  await world.restore({ acceptItems: keysOf(first, kept) })
  t.same(await world.items(), { [world.node.item(first).text]: 1 })
})

t.test('a repetition changes nothing after a box has been cut for two items', async (t) => {
  const [own, both] = [box(sword(0, 2)), box(sword(0, 2), sword(0, 1))]
  await using world = await network({ [own]: 1 })
  await world.play('ann', { [own]: -1 })
  for (const item of [sword(0, 1), both]) {
    world.node.storage('mailbox').deposit(item, 1)
    await world.play('ann', {}, ({ session }) => session.storage('mailbox').take(item, 1))
    await world.play('ann', { [world.node.item(item).text]: -1 })
  }
  const consent = { acceptDoubling: true }
  t.equal((await world.restore(consent)).changes.length, 2)
  t.strictSame((await world.restore(consent)).changes, [])
})

t.test(
  'accepted boxes need further consent if unpacked items would double, or repacked ones be lost',
  async (t) => {
    const [first, second] = [box(sword(0, 1), sword(0, 3), 'a:gem'), box(sword(0, 2), sword(0, 4), 'a:gem')]
    const repacked = box(sword(0, 3), sword(0, 4))
    await using world = await network({ [first]: 1, [second]: 1 })
    await world.play('ann', { [first]: -1, [second]: -1, [repacked]: 1, 'a:gem': 2 })
    await world.play('thief', { [sword(0, 1)]: 1, [sword(0, 2)]: 1 })
    const { mesh, node, saves, to } = world
    const acceptItems = [first, repacked].map((item) => node.item(item).key)
    const { needsConsent, uncovered } = await mesh.passUntil(
      node.players.planRestore('ann', { to, saves, acceptItems }),
    )
    t.ok(needsConsent)
    t.match(uncovered, [
      /gives up a:box.* loses what would have returned/,
      /keeps a:gem, and some of that also returns/,
    ])
  },
)

t.test('the other states of its contents give way to an accepted box', async (t) => {
  const [own, large] = [box(sword(0, 2)), box(sword(0, 2), sword(0, 1), sword(0, 3))]
  await using world = await network({ [own]: 1 })
  await world.play('ann', { [own]: -1 })
  for (const item of [sword(0, 1), large]) {
    world.node.storage('mailbox').deposit(item, 1)
    await world.play('ann', {}, ({ session }) => session.storage('mailbox').take(item, 1))
    await world.play('ann', { [world.node.item(item).text]: -1 })
  }
  await world.play('thief', { [sword(0, 3)]: 1 })
  const { key } = world.node.item(large)
  t.strictSame(shown((await world.restore({ acceptItems: [key] })).changes), [`1 ${key}`])
})

t.test('a box returns once in place of twice, even with consent to the excess', async (t) => {
  const full = box(sword(), 'a:gem')
  await using world = await network({ [full]: 1 })
  world.node.storage('mailbox').deposit(full, 1)
  await world.play('ann', { [full]: -1 }, ({ session }) => session.storage('mailbox').take(full, 1))
  await world.play('ann', { [world.node.item(full).text]: -1, 'a:gem': 1 })
  await world.restore({ acceptDoubling: true })
  t.same(await world.items(), { [world.node.item(full).text]: 1, 'a:gem': 0 })
})
