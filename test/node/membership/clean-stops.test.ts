// The standing reports of servers that are not occasional (F10).

import t, { type Test } from 'tap'
import { MemoryBackend } from '../../../src/backends/memory/memory-backend.js'
import { answerDoctor } from '../../../src/node/health/mesh-health.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { TestMesh, type TestNodeOptions } from '../../../src/testing.js'
import { findingsOf } from '../../findings.js'
import { ChangingMesh, copyDirectory, DIRT, MEMBER } from '../changing-mesh.js'

const KEEPER = { keeper: true } as const
const GEM = 'minecraft:gem'
type Counts = Record<string, number>
const GAME = {
  player: {
    create: () => ({ bag: { [GEM]: 64 } as Counts }),
    inventory: (hero: { bag: Counts }) => hero.bag,
  },
}

const hasReport = (node: MeshNode, server: string) => coreOf(node).view.standingReportOf(server) !== undefined

async function threeVoters(t: Test) {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const second = await mesh.ready('second', KEEPER)
  const third = await mesh.ready('third', KEEPER)
  await mesh.pass(3_000)
  t.equal(coreOf(keeper).strong.voters.length, 3)
  return { keeper, mesh, second, third }
}

/** A keeper, a game server that has stopped, and a pod on which Ann plays. */
async function gameNetwork(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const keeper = await mesh.startServer('keeper', { ...GAME, kind: 'keeper' })
  const startEvent = () => mesh.startServer('event', { ...GAME, kind: 'game' })
  const event = await startEvent()
  const pod = await mesh.startServer('pod', { ...GAME, kind: 'disposable' })
  await mesh.pass(3_000)
  const ann = await mesh.passUntil(pod.logIn('ann'))
  await mesh.passUntil(event.stop())
  return { ann, keeper, mesh, startEvent }
}

t.test('a stopped voter and a stopped member hold up no retirement', async (t) => {
  const { keeper, mesh, third } = await threeVoters(t)
  const game = await mesh.ready('game')
  await mesh.match('lost', 10)
  for (const node of [game, third]) await mesh.passUntil(node.stop())
  await mesh.lose('lost', keeper)
  t.strictSame(keeper.status().retiring, [])
  t.equal(await mesh.takeAll(keeper), 10n)
  for (const back of [await mesh.ready('third', KEEPER), await mesh.ready('game')])
    t.strictSame([back.storage('vault').quantity(DIRT), await mesh.takeAll(back)], [0n, 0n])
  await mesh.pass(5_000)
  t.equal(coreOf(keeper).retirements.get('lost')?.phase, 'over')
})

t.test('the tools of an operator do not take such a server for one on which nobody plays', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('game')).stop())
  const { stoppedMembers, view } = coreOf(keeper)
  t.ok(hasReport(keeper, 'game'))
  t.strictSame([stoppedMembers.get('game'), view.isKnownToBeOff('game')], [undefined, false])
  t.equal((await mesh.passUntil(stoppedMembers.read(['game']))).size, 0)
})

t.test(
  'a server that returns without a majority is ready, and merges nothing until it has one',
  async (t) => {
    const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
    const game = await mesh.ready('game')
    const lost = await mesh.match('lost', 10)
    game.storage('own').deposit(DIRT, 3)
    await mesh.passUntil(game.stop())
    for (const server of ['game', 'lost']) mesh.cut(server, 'keeper')
    const back = await mesh.ready('game')
    lost.storage('vault').deposit(DIRT, 5)
    t.equal(await mesh.takeAll(back), 0n)
    t.equal(back.storage('vault').quantity(DIRT), 10n)
    t.equal(lost.storage('vault').takeable(DIRT), 15n, 'it has stranded no rights')
    t.equal((await mesh.passUntil(back.storage('own').take(DIRT, 3))).amount, 3n)
    t.match(JSON.stringify(await mesh.passUntil(answerDoctor(coreOf(back), false))), /standing report/)

    await mesh.lose('lost', keeper)
    t.equal(await mesh.takeAll(keeper), 10n)
    mesh.heal()
    await mesh.pass(20_000)
    t.strictSame([back.storage('vault').quantity(DIRT), await mesh.takeAll(back)], [0n, 0n])
    t.equal(keeper.storage('own').quantity(DIRT), 0n)
  },
)

t.test('a copy from before the report borrows nothing until it has reached a majority', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
  const game = await mesh.ready('game')
  await mesh.match('lost', 10)
  await mesh.passUntil(copyDirectory(coreOf(game).environment.disk, '/backup'))
  await mesh.passUntil(game.stop())
  for (const server of ['game', 'lost']) mesh.cut(server, 'keeper')
  await mesh.pass(10_000)
  const back = await mesh.ready('game', { ...MEMBER, dataDir: '/backup' })
  await mesh.pass(5_000)
  t.equal(await mesh.takeAll(back), 0n)
  await mesh.lose('lost', keeper)
  t.equal(await mesh.takeAll(keeper), 10n)
})

for (const ending of ['crash', 'stop without a majority'])
  t.test(`after a ${ending}, servers replicate and lend without one`, async (t) => {
    const { mesh } = await ChangingMesh.found(t, { keeper: false })
    const game = await mesh.ready('game')
    const other = await mesh.ready('other')
    if (ending === 'crash') mesh.crash('game')
    mesh.crash('keeper')
    await mesh.pass(10_000)
    if (ending !== 'crash') await mesh.passUntil(game.stop())
    other.storage('vault').deposit(DIRT, 5)
    const back = await mesh.ready('game')
    await mesh.pass(3_000)
    t.equal(await mesh.takeAll(back), 5n)
  })

t.test('a report whose write is in doubt is withdrawn all the same', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
  const game = await mesh.ready('game')
  const { store } = coreOf(game).registry.parts
  const transact = store.transact.bind(store)
  let delayed: Parameters<typeof transact>[0] | undefined
  store.transact = (transaction) => {
    delayed = transaction
    return transact(transaction, { signal: AbortSignal.abort() })
  }
  await mesh.passUntil(game.stop())
  t.notOk(hasReport(keeper, 'game'))
  const back = await mesh.start('game', MEMBER)
  t.ok(coreOf(back).standingReport.mayStand)
  await mesh.passUntil(back.ready)
  t.match(await mesh.passUntil(coreOf(keeper).registry.parts.store.transact(delayed!)), { succeeded: false })
})

t.test('a mesh that stops at once starts again with a bare majority', async (t) => {
  const { keeper, mesh, second, third } = await threeVoters(t)
  keeper.storage('vault').deposit(DIRT, 5)
  await mesh.pass(1_000)
  await mesh.passUntil(Promise.all([keeper, second, third].map((node) => node.stop({ keepRights: true }))))
  const back = [await mesh.start('keeper', KEEPER), await mesh.start('third', KEEPER)]
  await mesh.passUntil(Promise.all(back.map(({ ready }) => ready)))
  await mesh.pass(10_000)
  t.equal(await mesh.takeAll(back[1]!), 5n)
})

t.test('the items and the save of a vanished pod come back beside a stopped game server', async (t) => {
  const { ann, keeper, mesh } = await gameNetwork(t)
  ann.session.storage('vault').insert(GEM, 64)
  await mesh.pass(1_000)
  mesh.crash('pod')
  await mesh.pass(135_000)
  const { session, state } = await mesh.passUntil(keeper.logIn('ann'))
  await mesh.passUntil(session.storage('vault').take(GEM, 64))
  t.strictSame([state.bag[GEM], keeper.node.storage('vault').quantity(GEM)], [64, 0n])
})

t.test('players log in on a server that returns without a majority, but no pod relies on it', async (t) => {
  const { ann, mesh, startEvent } = await gameNetwork(t)
  for (const server of ['event', 'pod']) mesh.cut(server, 'keeper')
  const event = await startEvent()
  const bob = await mesh.passUntil(event.logIn('bob'))
  bob.session.storage('chest').insert(GEM, 4)
  await mesh.passUntil(bob.session.save())
  t.equal((await mesh.passUntil(bob.session.storage('chest').take(GEM, 4))).amount, 4n)
  ann.session.storage('vault').insert(GEM, 64)
  await t.rejects(mesh.passUntil(ann.session.save()), { code: 'NO_LASTING_SERVER' })
  mesh.heal()
})

t.test('a server that merges nothing lends nothing, since it could keep no copy of the take', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
  const other = await mesh.ready('other')
  const game = await mesh.ready('game')
  game.storage('vault').deposit(DIRT, 5)
  await mesh.pass(1_000)
  for (const node of [game, keeper]) await mesh.passUntil(node.stop())
  await mesh.ready('game')
  t.equal(await mesh.takeAll(other), 0n)
  await mesh.ready('keeper', { keeper: false })
  await mesh.pass(5_000)
  t.equal(await mesh.takeAll(other), 5n)
})

for (const loss of ['recovered group', 'emptied backend'])
  t.test(`a report that a ${loss} brings back excuses nobody`, async (t) => {
    const mesh = new TestMesh()
    t.teardown(() => mesh.stop())
    let shared: TestNodeOptions =
      loss === 'emptied backend' ? { backend: new MemoryBackend(), found: false } : {}
    async function start(name: string, options: TestNodeOptions) {
      const node = await mesh.start(name, { ...shared, ...options })
      await mesh.pass(15_000)
      return node
    }
    const takeAll = async (node: MeshNode) =>
      (await mesh.passUntil(node.storage('vault').take(DIRT, 90))).amount
    const lost = await start('lost', KEEPER)
    await start('also-lost', KEEPER)
    const survivor = await start('survivor', { keeper: false })
    const game = await start('game', MEMBER)
    lost.storage('vault').deposit(DIRT, 90)
    await mesh.pass(8_000)
    await mesh.passUntil(game.stop())
    await mesh.pass(1_000)
    await mesh.passUntil(survivor.stop())
    const again = await start('game', MEMBER)
    t.equal(await takeAll(again), 90n)
    await mesh.pass(2_000)
    await mesh.passUntil(again.stop())
    for (const server of ['lost', 'also-lost']) mesh.crash(server)

    if (shared.backend) shared = { ...shared, backend: new MemoryBackend() }
    const heir = await start('survivor', {
      keeper: false,
      ...(!shared.backend && { recoverRaft: 'accept-data-loss' }),
    })
    await start('new', KEEPER)
    await mesh.passUntil(heir.members.retire(['lost', 'also-lost']))
    await mesh.pass(30_000)
    t.equal(await takeAll(heir), 0n)
    t.match(heir.status().retiring, [{ waitsFor: ['game'] }, { waitsFor: ['game'] }])
  })

t.test('the replacement of the only voter names the server that keeps it loading', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('other', KEEPER)).stop())
  mesh.crash('keeper')
  const other = await mesh.start('other', KEEPER)
  await mesh.pass(20_000)
  other.members.releaseName('keeper')
  const replacement = await mesh.start('keeper', { ...KEEPER, dataDir: '/new' })
  await mesh.pass(30_000)
  t.match(findingsOf(replacement, 'replication'), [{ message: /while other waits/, remedy: /raft recover/ }])
})
