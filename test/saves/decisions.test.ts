import t from 'tap'
import { NotFoundError, SaveUnverifiableError } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { DIAMOND, STEVE, twoServers } from './player.js'

const LIMIT = { timeoutMs: 5_000 }

t.test('a rollback reaches settled moves, and a save that returns gets them as corrections', async (t) => {
  await using servers = await twoServers()
  const { hub, login, mesh } = servers
  const restart = async () => {
    await mesh.pass(2_000)
    mesh.crash('game')
    const node = await mesh.start('game', { ledger: {} })
    await mesh.pass(10_000)
    return node
  }
  const draft = () => mesh.passUntil(new Rollbacks(hub).draft({ by: 'steve' }, LIMIT))
  hub.storage('vault').deposit(DIAMOND, 100)
  const steve = await login(await restart())
  steve.deposit(30)
  const game = await restart()
  t.equal((await draft()).skipped.length, 1)
  await t.rejects(hub.saves.settle(STEVE), NotFoundError)
  t.equal(await mesh.passUntil(game.saves.settle(STEVE)), 1)
  await restart()
  t.equal(hub.storage('vault').quantity(DIAMOND), 130n)
  await mesh.passUntil((await draft()).run(LIMIT))
  t.equal((await login(hub)).diamonds, 34)
  await mesh.pass(2_000)
  t.equal(hub.storage('vault').quantity(DIAMOND), 100n, 'the deposit is not undone as well')
})

t.test("accepting all saves of a server does not cover another server's", async (t) => {
  await using servers = await twoServers()
  const { file, game, hub, login, mesh } = servers
  const steve = await login(game)
  const old = file.stored
  steve.deposit(1)
  await mesh.passUntil(steve.session.close())
  await mesh.pass(1_000)
  file.stored = old
  await t.rejects(hub.saves.acceptances.acceptAllOf('<name>', LIMIT), { code: 'INVALID_ARGUMENT' })
  await mesh.passUntil(hub.saves.acceptances.acceptAllOf('hub', LIMIT))
  await t.rejects(login(hub), SaveUnverifiableError)
  await mesh.passUntil(hub.saves.acceptances.acceptAllOf('game', LIMIT))
  t.equal((await login(hub)).diamonds, steve.diamonds + 1)
})

t.test('new acceptances remove a thousand that have expired', async (t) => {
  await using servers = await twoServers()
  const { hub, mesh } = servers
  const { environment, registry } = coreOf(hub)
  const acceptMany = async (name: string, count: number) => {
    for (let number = 0; number < count; number++)
      await hub.saves.acceptances.accept({ player: `${name}-${number}` }, LIMIT)
    return registry.parts.store.list('accepted-save/').length
  }
  t.equal(await mesh.passUntil(acceptMany('old', 1_000)), 1_000)
  const wallMs = environment.clock.wallMs.bind(environment.clock)
  t.capture(environment.clock, 'wallMs', () => wallMs() + 31 * 86_400_000)
  t.equal(await mesh.passUntil(acceptMany('new', 10)), 10)
})

for (const which of ['one save', 'the saves before a restore'])
  t.test(`accepting ${which} holds on every server, and not for a later save`, async (t) => {
    await using servers = await twoServers()
    const { file, game, hub, login, mesh } = servers
    const { acceptances } = hub.saves
    const playAndPutOldSaveBack = async () => {
      const steve = await login(game)
      const old = file.stored
      steve.deposit(1)
      await mesh.passUntil(steve.session.close())
      await mesh.pass(1_000)
      file.stored = old
    }
    await playAndPutOldSaveBack()
    await t.rejects(login(game), SaveUnverifiableError)
    if (which === 'one save') await mesh.passUntil(acceptances.accept(STEVE, LIMIT))
    else {
      await t.rejects(mesh.passUntil(acceptances.acceptBeforeRestore(LIMIT)), NotFoundError)
      const { durableState, retirements } = coreOf(hub)
      const terms = { replica: durableState.incarnation.replica, kept: [], formerGroups: [] }
      await mesh.passUntil(retirements.markRestored(terms, 5_000))
      t.ok(acceptances.awaitsDecision)
      await mesh.passUntil(acceptances.acceptBeforeRestore(LIMIT))
    }
    await mesh.pass(1_000)
    await playAndPutOldSaveBack()
    await t.rejects(login(game), SaveUnverifiableError)
  })
