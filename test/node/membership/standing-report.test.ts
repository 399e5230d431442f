import t from 'tap'
import { recoverMesh } from '../../../src/backup/recover-mesh.js'
import type { SyncSubscriber } from '../../../src/base/model/subscriber.js'
import { loggedState } from '../../../src/consensus/group/committed-state.js'
import { GROUP_RESTORED_KEY, STANDING_PREFIX } from '../../../src/consensus/kv/group-keys.js'
import { answerDoctor } from '../../../src/node/health/mesh-health.js'
import { coreOf } from '../../../src/node/internals.js'
import { noteLeaving } from '../../../src/node/lifecycle/interrupted-leave.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { IN_MEMORY } from '../../mesh/trust/mesh.js'
import { ChangingMesh, copyDirectory, DIRT, keysOf, MEMBER } from '../changing-mesh.js'

const STANDING = { ...MEMBER, standingReport: true } as const

const phaseOf = (node: MeshNode, server: string) => coreOf(node).retirements.get(server)?.phase

t.test('retirements of servers that a stopped member never met end without it', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('weekend', STANDING)).stop())
  await mesh.depart(await mesh.match('left', 1))
  await mesh.match('lost', 10)
  await mesh.lose('lost', keeper)
  t.strictSame([phaseOf(keeper, 'left'), phaseOf(keeper, 'lost')], ['over', 'over'])
  const back = await mesh.ready('weekend', STANDING)
  t.equal(await mesh.takeAll(back), 11n)
})

t.test('rights that a stopped member had lent to a retired server pass to its heir, once', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
  const weekend = await mesh.ready('weekend', STANDING)
  const match = await mesh.match('match', 1)
  weekend.storage('vault').deposit(DIRT, 63)
  await mesh.pass(1_000)
  t.equal(await mesh.takeAll(match), 64n)
  match.storage('vault').deposit(DIRT, 64)
  await mesh.pass(1_000)
  await mesh.passUntil(weekend.stop())
  await mesh.lose('match', keeper)
  t.strictSame(keeper.status().retiring, [])
  t.equal(phaseOf(keeper, 'match'), 'taken', 'the heir keeps its fold for the member')
  await mesh.depart(await mesh.match('match', 100))
  await mesh.pass(5_000)
  t.strictSame(keeper.status().retiring, [], 'the name can be used and left again')
  t.equal(await mesh.takeAll(keeper), 164n)
  const back = await mesh.ready('weekend', STANDING)
  await mesh.pass(5_000)
  t.equal(phaseOf(keeper, 'match'), 'over')
  t.strictSame([back.storage('vault').quantity(DIRT), back.storage('vault').takeable(DIRT)], [0n, 0n])
})

t.test('a retirement is settled if a member stops before it has redirected its grants', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
  const weekend = await mesh.ready('weekend', STANDING)
  const match = await mesh.match('match', 1)
  weekend.storage('vault').deposit(DIRT, 63)
  await mesh.pass(1_000)
  t.equal(await mesh.takeAll(match), 64n)
  // The member still drops the cells of the retired server, but rewrites none of its own.
  Object.defineProperty(coreOf(weekend), 'isWritable', { value: false })
  await mesh.depart(match)
  await mesh.pass(5_000)
  t.notOk(Object.keys(weekend.status().partitions[0]!.versionVector).some((id) => id.startsWith('match@')))
  await mesh.passUntil(weekend.stop())
  await mesh.pass(5_000)
  t.strictSame([keeper.status().retiring, phaseOf(keeper, 'match')], [[], 'taken'])
  const back = await mesh.ready('weekend', STANDING)
  await mesh.pass(5_000)
  t.strictSame([phaseOf(keeper, 'match'), back.storage('vault').takeable(DIRT)], ['over', 0n])
})

t.test('a retirement waits for a stopped member that alone holds writes of the server', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const weekend = await mesh.ready('weekend', STANDING)
  const match = await mesh.match('match', 1)
  mesh.cut('match', 'keeper')
  const { gone } = coreOf(keeper).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, replica, to) => !replica.startsWith('match@') && takes(partition, replica, to)
  await mesh.passUntil(match.storage('vault').deposit(DIRT, 10).reached('QUORUM'))
  await mesh.passUntil(weekend.stop())
  await mesh.lose('match', keeper)
  gone.takes = takes
  t.match(keeper.status().retiring, [{ phase: 'fenced', waitsFor: ['weekend'] }])
  await mesh.ready('weekend', STANDING)
  await mesh.pass(10_000)
  t.equal(await mesh.takeAll(keeper), 11n)
})

t.test('a retirement waits for a member that has crashed since its last report', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('weekend', STANDING)).stop())
  await mesh.ready('weekend', STANDING)
  mesh.crash('weekend')
  await mesh.match('match', 1)
  await mesh.lose('match', keeper)
  t.match(keeper.status().retiring, [{ phase: 'fenced', waitsFor: ['weekend'] }])
})

for (const [how, options] of Object.entries({
  'as it was': STANDING,
  'without the option': MEMBER,
  'from a copy that is older than its report': { ...STANDING, dataDir: '/backup' },
}))
  t.test(`a member that returns ${how} to a retired server merges nothing of it`, async (t) => {
    const { keeper, mesh } = await ChangingMesh.found(t)
    const weekend = await mesh.ready('weekend', STANDING)
    const match = await mesh.match('match', 1)
    await mesh.passUntil(copyDirectory(coreOf(weekend).environment.disk, '/backup'))
    await mesh.passUntil(weekend.stop())
    for (const server of ['match', 'weekend']) mesh.cut(server, 'keeper')
    await mesh.pass(20_000)
    await mesh.passUntil(keeper.members.retire(['match']))
    await mesh.pass(5_000)
    t.strictSame(keeper.status().retiring, [])

    const back = await mesh.start('weekend', options)
    const written = match.storage('vault').deposit(DIRT, 10).reached('QUORUM', { timeoutMs: 20_000 })
    await t.rejects(mesh.passUntil(written), { code: 'LEVEL_NOT_REACHED' })
    t.equal(back.storage('vault').quantity(DIRT), 1n)
    t.not(back.status().standing, 'ready')
    t.ok(mesh.hasLogged(/^weekend: this server may have left a standing report/))
    t.match(JSON.stringify(await mesh.passUntil(answerDoctor(coreOf(back), false))), /standing report/)

    mesh.heal()
    await mesh.passUntil(back.ready)
    await mesh.pass(10_000)
    t.equal(await mesh.takeAll(back), 1n)
  })

t.test('one start with a majority removes the option for good', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('weekend', STANDING)).stop())
  await mesh.passUntil((await mesh.ready('weekend')).stop())
  t.notOk(coreOf(keeper).view.isOccasional('weekend'))
  await mesh.ready('weekend')
  mesh.crash('weekend')
  const other = await mesh.match('other', 5)
  mesh.crash('keeper')
  const back = await mesh.ready('weekend')
  t.equal(back.storage('vault').quantity(DIRT), other.storage('vault').quantity(DIRT))
})

t.test('the entry of a member goes with its retirement', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.depart(await mesh.ready('left', STANDING))
  await mesh.passUntil((await mesh.ready('stopped', STANDING)).stop())
  await mesh.pass(10_000)
  t.strictSame(keysOf(keeper, STANDING_PREFIX), ['keeper', 'stopped'])
  await mesh.passUntil(keeper.members.retire(['stopped']))
  await mesh.pass(5_000)
  t.strictSame(keysOf(keeper, STANDING_PREFIX), ['keeper'])
})

for (const [absent, absentOptions, expected] of [
  ['an occasional member that has stopped', STANDING, 64n],
  ['another member that has stopped', MEMBER, 64n],
  ['a member that has crashed', undefined, 0n],
] as const)
  t.test(`a restored server reclaims ${expected} items beside ${absent}`, async (t) => {
    const { keeper, mesh } = await ChangingMesh.found(t, { keeper: false })
    const options = { ...MEMBER, onlyCopy: true, formerGraceMs: 1_000 }
    const weekend = await mesh.ready('weekend', absentOptions)
    const game = await mesh.ready('game', options)
    await mesh.passUntil(copyDirectory(coreOf(game).environment.disk, '/backup'))
    game.storage('vault').deposit(DIRT, 64)
    await mesh.pass(1_000)
    if (absentOptions) await mesh.passUntil(weekend.stop())
    else mesh.crash('weekend')
    mesh.crash('game')
    await mesh.ready('game', { ...options, dataDir: '/backup' })
    await mesh.pass(30_000)
    t.equal(await mesh.takeAll(keeper), expected)
    t.equal(Object.keys(keeper.status().partitions[0]!.versionVector).length, absentOptions ? 3 : 4)
  })

t.test('a restored server does not believe the standing report in its backup', async (t) => {
  const { mesh } = await ChangingMesh.found(t, { keeper: false })
  const options = { ...MEMBER, onlyCopy: true }
  const game = await mesh.ready('game', options)
  const other = await mesh.ready('other')
  await mesh.passUntil((await mesh.ready('weekend', STANDING)).stop())
  game.storage('vault').deposit(DIRT, 64)
  await mesh.pass(1_000)
  await mesh.passUntil(copyDirectory(coreOf(game).environment.disk, '/backup'))
  mesh.crash('game')
  mesh.crash('keeper')
  const restored = await mesh.start('game', { ...options, dataDir: '/backup' })
  await mesh.pass(30_000)
  const { stoppedMembers, view } = coreOf(restored)
  t.ok(stoppedMembers.entryOf('weekend')?.report && coreOf(other).view.standingReportOf('weekend'))
  t.equal(view.confirmedReportOf('weekend'), undefined)
  await mesh.ready('keeper', {})
  await mesh.pass(10_000)
  t.ok(view.confirmedReportOf('weekend'))
})

t.test('the only voter and a member with a report become ready after both have stopped', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const weekend = await mesh.ready('weekend', STANDING)
  weekend.storage('vault').deposit(DIRT, 5)
  for (const node of [weekend, keeper]) await mesh.passUntil(node.stop())
  const voter = await mesh.start('keeper', { keeper: true })
  await mesh.pass(30_000)
  await mesh.ready('weekend', STANDING)
  await mesh.passUntil(voter.ready)
  t.equal(await mesh.takeAll(voter), 5n)
})

t.test('a restore of the mesh deletes the reports of the servers that it keeps', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil((await mesh.ready('weekend', STANDING)).stop())
  await mesh.pass(10_000)
  await mesh.passUntil(copyDirectory(coreOf(keeper).environment.disk, '/monday'))
  mesh.crash('keeper')
  const { environment } = coreOf(await mesh.start('keeper', { dataDir: '/helper', peers: [] }))
  const manifest = { cluster_id: 'test', server_id: 'keeper' } as Parameters<typeof recoverMesh>[2]
  await mesh.passUntil(recoverMesh(environment, '/monday', manifest, [], false))
  mesh.crash('keeper')
  const restored = await mesh.start('keeper', { keeper: true, dataDir: '/monday' })
  const stored = loggedState(coreOf(restored).durableState.raftDisk)
  t.equal(stored.get(`${STANDING_PREFIX}weekend`), undefined)
  t.ok(stored.get(GROUP_RESTORED_KEY))
})

t.test('the option is refused where it cannot work', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  for (const options of [{ role: 'voter' }, { keeper: true }, IN_MEMORY, { found: true }] as const)
    await t.rejects(mesh.start('other', { ...STANDING, ...options }), {
      code: 'CONFIG_INVALID',
      message: /^standingReport/,
    })
})

t.test('a member that has stopped in the middle of `leave` withdraws its report, and is ready', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const weekend = await mesh.ready('weekend', STANDING)
  await mesh.passUntil(noteLeaving(coreOf(weekend).environment.disk, '/data', weekend.status().replica))
  mesh.crash('weekend')
  await mesh.match('match', 5)
  t.equal(await mesh.takeAll(await mesh.ready('weekend', STANDING)), 5n)
})

t.test('a named subscriber of a returning member hears that it may have missed events', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const heard: string[] = []
  const listen = (node: MeshNode) =>
    node.events.listen({
      name: 'scores',
      types: ['custom:won'],
      onEvent: ({ type }) => void heard.push(type),
    })
  const weekend = await mesh.ready('weekend', STANDING)
  listen(weekend)
  await mesh.passUntil(weekend.stop())
  const match = await mesh.match('match', 1)
  match.events.publish({ type: 'custom:won', entityType: 'match', entityId: 'final' })
  await mesh.depart(match)
  t.strictSame(heard, [])
  listen(await mesh.ready('weekend', STANDING))
  await mesh.pass(1_000)
  t.strictSame(heard, ['STORAGE_SYNC_FULL', 'custom:won'])
})

t.test('one that stops with an unhandled event of a server that has left gets it afterwards', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const heard: string[] = []
  const subscriber: SyncSubscriber = {
    name: 'scores',
    types: ['custom:won'],
    onEvent: ({ type }) => void heard.push(type),
  }
  const game = await mesh.ready('game', MEMBER)
  game.events.listen(subscriber)
  game.events.unlisten(subscriber)
  const match = await mesh.match('match', 1)
  match.events.publish({ type: 'custom:won', entityType: 'match', entityId: 'final' })
  await mesh.depart(match)
  await mesh.pass(5_000)
  const { durableState } = coreOf(game)
  await mesh.passUntil(Reflect.get(durableState, 'snapshot').call(durableState))
  await mesh.passUntil(game.stop())
  const back = await mesh.ready('game', MEMBER)
  back.events.listen(subscriber)
  await mesh.pass(1_000)
  t.strictSame(heard, ['custom:won'])
})
