import t, { type Test } from 'tap'
import { memorySaves } from '../../src/index.js'
import { DIAMOND, historyMesh } from '../node/history-mesh.js'
import { gameOn } from './game.js'

const SWORD = 'a:sword{uid:1}'

/** Steve has logged out with the kit, and has then banked 30 diamonds on `b`. */
async function network(t: Test) {
  const world = await historyMesh(t)
  const { b, c, mesh } = world
  const store = memorySaves({ keepEarlier: {} })
  const logIn = (node = b, player = 'steve', kit: Record<string, number> = { [DIAMOND]: 100, [SWORD]: 1 }) =>
    mesh.passUntil(gameOn(node, store).logIn(player, kit, { identityComponent: 'uid' }))
  await mesh.passUntil((await logIn()).session.close())
  const to = (await store.earlier('steve'))[0]!.id
  await mesh.pass(1_000)
  const { session } = await logIn()
  session.storage('bank').insert(DIAMOND, 30)
  await mesh.passUntil(session.close())
  await mesh.pass(2_000)
  const overwrite = async (change: { state?: unknown; mark?: string }) => {
    const { mark, state } = (await store.of('steve').read())!
    await store.of('steve').write({ state, mark: mark!, ...change }, { replaces: mark })
  }
  const { saves } = gameOn(c, store)
  const restore = (more = {}) => mesh.passUntil(c.players.restore('steve', { to, saves, ...more }))
  const page = () => mesh.passUntil(c.players.page('steve', saves, 1_000))
  return { ...world, store, to, logIn, overwrite, restore, page }
}

for (const [what, damage] of [
  ['mark', { mark: 'save1:cut' }],
  ['envelope', { state: { siloMeshSave: 1, state: { [DIAMOND]: 70 } } }],
] as const)
  t.test(`a save with a damaged ${what} is kept, and replaced without what was banked`, async (t) => {
    const { logIn, mesh, overwrite, page, restore, store, to } = await network(t)
    await mesh.passUntil((await logIn(undefined, 'thief', { [SWORD]: 1 })).session.close())
    await overwrite(damage)
    await t.rejects(logIn(), { code: 'SAVE_DAMAGED' })
    t.match(await page(), {
      status: 'damaged',
      items: [],
      earlier: [{ changesAfter: undefined }, { id: to }],
    })
    await t.rejects(restore({ pattern: '*' }), /leave the pattern out/)
    t.match(await restore(), {
      replacesDamaged: true,
      changes: [{ amount: 70n }],
      withheld: [{ item: SWORD }],
    })
    t.match((await store.earlier('steve'))[0], {
      keptFor: 'the damaged save',
      state: { siloMeshSave: 0, state: { text: /diamond/ } },
    })
    t.match(await page(), { status: 'offline', notes: [] })
    t.strictSame((await restore()).changes, [], 'a repetition changes nothing')
    const { items, session } = await logIn()
    t.same([items, session.debts], [{ [DIAMOND]: 70 }, []])
  })

t.test('every server has to confirm that it has nothing of the player', async (t) => {
  const { logIn, mesh, overwrite, restore, store, zone } = await network(t)
  await mesh.passUntil((await zone('weekend', { standingReport: true })).stop())
  // Without take-over, a session does not save its moves at once.
  const patient = { takeOverAfterMs: undefined, takeOverSilentAfterMs: undefined }
  const { session } = await mesh.passUntil(gameOn(await zone(), store).logIn('steve', {}, patient))
  await overwrite({ mark: 'save1:cut' })
  await t.rejects(restore(), /server zone has a session/)
  session.storage('bank').insert(DIAMOND, 5)
  await mesh.pass(1_000)
  mesh.crash('zone')
  await mesh.pass(10_000)
  await t.rejects(restore({ acceptDoubling: true }), /server zone has not confirmed/)
  const back = await zone()
  await t.rejects(restore({ acceptDoubling: true }), /server zone has a session or unreconciled moves/)
  await mesh.passUntil(back.saves.settle({ player: 'steve' }))
  await restore({ acceptDoubling: true })
  t.same((await logIn()).items, { [DIAMOND]: 65, [SWORD]: 1 })
})

t.test('a save that has moved to another store is not replaced', async (t) => {
  const { overwrite, page, restore } = await network(t)
  await overwrite({ mark: 'moved:save1:anything' })
  await t.rejects(restore({ acceptDoubling: true }), /carried over to another store/)
  await t.rejects(page(), /carried over to another store/)
})

t.test(
  'a state whose items the game cannot list is replaced with consent, unless no save can be listed',
  async (t) => {
    const { c, logIn, mesh, overwrite, page, restore, store, to } = await network(t)
    const itemsOf = () => {
      throw new Error('a fault of the game')
    }
    const saves = { ...gameOn(c, store).saves, itemsOf }
    await t.rejects(mesh.passUntil(c.players.page('steve', saves, 1_000)), /^a fault/)
    await t.rejects(
      mesh.passUntil(c.players.restore('steve', { to, saves, acceptDoubling: true })),
      /^a fault/,
    )
    await overwrite({ state: { siloMeshSave: 1, state: { [DIAMOND]: 'lots' }, debts: [] } })
    t.match(await page(), { status: 'damaged' })
    await t.rejects(restore(), /cannot list its items/)
    await restore({ acceptDoubling: true })
    t.same((await logIn()).items, { [DIAMOND]: 70, [SWORD]: 1 })
  },
)

t.test('leaving out the excess of a damaged save needs consent, since nothing of it stays', async (t) => {
  const { c, logIn, mesh, overwrite, restore, store } = await network(t)
  c.storage('mine').deposit(DIAMOND, 50)
  await mesh.pass(1_000)
  const { session } = await logIn()
  await mesh.passUntil(session.storage('mine').take(DIAMOND, 50))
  await mesh.passUntil(session.close())
  await mesh.pass(2_000)
  await overwrite({ mark: 'save1:cut' })
  const saves = gameOn(c, store).saves
  await t.rejects(restore({ saves }), { message: /got 50 .*damaged save.*changed\. Consent/ })
  t.match(await restore({ saves, acceptDoubling: true }), { changes: [{ item: SWORD }, { amount: 120n }] })
})
