import t from 'tap'
import { carrierOnTwoServers, warningsOf } from './carrier.js'
import { DIAMOND, inVault, Login, STEVE, twoServers } from './player.js'

t.test('a stop reports the last saves that are not stored, and no others', async (t) => {
  for (const store of ['works', 'is away', 'is away since the logout', 'is back after the logout']) {
    await using world = await twoServers()
    const { file, game, mesh } = world
    const steve = new Login(game, file)
    const read = () => (steve.isFailing ? Promise.reject(new Error('the store is down')) : file.stored)
    await mesh.passUntil(steve.open({ read }))
    steve.deposit(10)
    steve.isFailing = store !== 'works'
    if (store.endsWith('logout')) await t.rejects(mesh.passUntil(steve.session.close()))
    if (store.startsWith('is back')) steve.isFailing = false
    const { unsaved } = await mesh.passUntil(game.stop())
    t.strictSame(unsaved, store.startsWith('is away') ? [STEVE] : [], `the store ${store}`)
    t.strictSame((await mesh.passUntil(game.stop())).unsaved, unsaved, 'a second call reports the same')
  }
})

t.test('a last save that failed before the stop is reported, until the player has come back', async (t) => {
  for (const returnsTo of [undefined, 'game', 'hub'] as const) {
    await using world = await twoServers()
    const { game, login, mesh } = world
    let isBroken = false
    const snapshot = () => (isBroken ? (undefined as never) : 64)
    const steve = await login(game, { snapshot })
    isBroken = true
    await t.rejects(mesh.passUntil(steve.session.close()))
    if (returnsTo) await mesh.passUntil((await login(world[returnsTo])).session.close())
    await mesh.pass(1_000)
    t.strictSame((await mesh.passUntil(game.stop())).unsaved, returnsTo ? [] : [STEVE])
  }
})

t.test('a departure becomes a stop for as long as a move is unsaved', async (t) => {
  await using world = await carrierOnTwoServers()
  const { game, hub, login, mesh, optionsFor } = world
  let isAway = false
  const { write } = optionsFor(undefined as never)
  const { vault } = await login(game, {
    write: (save, context) => (isAway ? Promise.reject(new Error('away')) : write(save, context)),
  })
  isAway = true
  vault.insert('diamond', 64)
  const first = await mesh.passUntil(game.stop({ depart: true }))
  t.strictSame(first.unsaved, [STEVE])
  t.match(first.notLeft, /player:steve may lack moves/)
  await mesh.pass(10_000)
  t.equal(hub.members.list().find(({ self }) => !self)?.status, 'dead', 'nobody takes it for departed')

  const { logger, warnings } = warningsOf()
  const second = await mesh.start('game', { logger })
  await mesh.pass(10_000)
  t.match(
    (await mesh.passUntil(second.stop({ depart: true }))).notLeft,
    /player:steve/,
    'also after a restart',
  )
  t.match(warnings.at(-1), /stops without having left/)

  const third = await mesh.start('game')
  const { bag } = await login(hub)
  await mesh.pass(10_000)
  t.strictSame([bag.items, inVault(hub)], [{ [DIAMOND]: 64 }, 0])
  t.equal((await mesh.passUntil(third.stop({ depart: true }))).notLeft, undefined)
})
