import t from 'tap'
import { NoQuorumError } from '../../../src/base/model/errors.js'
import { HOLDING_PREFIX, REPORTED_PREFIX } from '../../../src/consensus/kv/group-keys.js'
import { STATE_MACHINE_LIMITS } from '../../../src/consensus/kv/limits.js'
import { put } from '../../../src/consensus/registry/values.js'
import { encodeHolding } from '../../../src/mesh/membership/core/retirement.js'
import { answerDoctor } from '../../../src/node/health/mesh-health.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { ChangingMesh, copyDirectory, DIRT, keysOf, MEMBER } from '../changing-mesh.js'
import { stopWithoutReport } from '../stop-without-report.js'

for (const isMarked of [true, false])
  t.test(
    `a retirement takes more reports ${isMarked ? '' : 'of 0.5.0 '}than a write can compare`,
    async (t) => {
      const { keeper, mesh } = await ChangingMesh.found(t)
      await mesh.passUntil(stopWithoutReport(await mesh.ready('weekend')))
      await mesh.match('match', 64)
      await mesh.lose('match', keeper)
      const { store } = coreOf(keeper).registry.parts
      const reports = Array.from({ length: 2 * STATE_MACHINE_LIMITS.maxOperations }, (_, number) => {
        const report = encodeHolding({ replica: `other-${number}@1`, knows: [], portions: [], isMarked })
        return store.transact({ success: [put(`${HOLDING_PREFIX}match/other-${number}`, report)] })
      })
      await mesh.passUntil(Promise.all(reports))
      await mesh.ready('weekend')
      await mesh.pass(5_000)
      t.strictSame(keeper.status().retiring, [])
      t.equal(await mesh.takeAll(keeper), 64n)
      t.strictSame([...keysOf(keeper, HOLDING_PREFIX), ...keysOf(keeper, REPORTED_PREFIX)], [])
    },
  )

t.test('servers that come and go while a member is off do not report on the open retirements', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil(stopWithoutReport(await mesh.ready('weekend')))
  for (let number = 0; number < 8; number++) await mesh.depart(await mesh.match(`match-${number}`, 1))
  await mesh.match('running', 1)
  t.strictSame(
    keysOf(keeper, HOLDING_PREFIX),
    Array.from({ length: 8 }, (_, number) => `match-${number}/keeper`),
  )
  t.strictSame(new Set(keeper.status().retiring.flatMap(({ waitsFor }) => waitsFor)), new Set(['weekend']))
  await mesh.ready('weekend')
  await mesh.pass(5_000)
  t.strictSame(keeper.status().retiring, [])
  t.equal(await mesh.takeAll(keeper), 9n)
})

t.test('a name is used, left and lost again while its first retirement waits for a member', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.passUntil(stopWithoutReport(await mesh.ready('weekend')))
  await mesh.depart(await mesh.match('arena', 1))
  await mesh.depart(await mesh.match('arena', 10))
  await mesh.match('arena', 100)
  await mesh.lose('arena', keeper)
  const last = await mesh.match('arena', 1_000)
  await mesh.ready('weekend')
  await mesh.pass(10_000)
  t.strictSame(keeper.status().retiring, [])
  t.equal(await mesh.takeAll(last), 1_111n)
})

t.test('a name is lost again while the fold of its first server waits for a member', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const slow = await mesh.ready('slow')
  // It reports, but acknowledges no fold.
  coreOf(slow).durableState.store = () => undefined
  await mesh.match('arena', 1)
  await mesh.lose('arena', keeper)
  t.match(keeper.status().retiring, [{ phase: 'taken' }])
  mesh.crash('slow')
  await mesh.match('arena', 10)
  await mesh.lose('arena', keeper)
  const back = await mesh.ready('slow')
  await mesh.pass(10_000)
  t.strictSame(keeper.status().retiring, [])
  t.equal(back.storage('vault').quantity(DIRT), 11n)
  t.equal(await mesh.takeAll(back), 11n)
})

t.test('a step that fails is logged and shown, and delays no other retirement', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const core = coreOf(keeper)
  const { store } = core.registry.parts
  const transact = store.transact.bind(store)
  store.transact = (change, options) =>
    change.success.some((each) => each.kind === 'put' && each.key === `${HOLDING_PREFIX}a-stuck/keeper`)
      ? Promise.reject(new NoQuorumError('refused for the test'))
      : transact(change, options)
  await mesh.depart(await mesh.match('a-stuck', 1))
  await mesh.depart(await mesh.match('b-later', 1))
  await mesh.pass(10_000)
  t.match(keeper.status().retiring, [{ serverId: 'a-stuck', problem: /'report'.*refused for the test/ }])
  t.equal(mesh.lines.filter((line) => /a step of a retirement has failed/.test(line)).length, 1)
  const findings = async () => JSON.stringify(await mesh.passUntil(answerDoctor(core, false)))
  t.match(await findings(), /in the retirement of a-stuck, the step 'report' has failed/)
  store.transact = transact
  await mesh.pass(10_000)
  t.strictSame(keeper.status().retiring, [])
  t.notMatch(await findings(), /a-stuck/)
})

for (const staysHosted of [true, false])
  t.test(
    `an heir drops the world before it has folded, which ${staysHosted ? 'another' : 'no'} server hosts`,
    async (t) => {
      const worlds = ['nether']
      const { keeper, mesh } = await ChangingMesh.found(t, { worlds })
      const other = await mesh.ready('other', { ...MEMBER, worlds: staysHosted ? worlds : [] })
      const lost = await mesh.ready('lost', { ...MEMBER, worlds })
      lost.storage('chest', { world: 'nether' }).deposit(DIRT, 7)
      await mesh.pass(1_000)
      const { retirements } = coreOf(keeper)
      const due = retirements.due.bind(retirements)
      retirements.due = () => []
      await mesh.lose('lost', keeper)
      t.match(keeper.status().retiring, [{ phase: 'taken', waitsFor: ['keeper'] }])
      await mesh.passUntil(keeper.worlds.drop('nether', { force: !staysHosted }))
      retirements.due = due
      await mesh.pass(30_000)
      t.strictSame(keeper.status().retiring, [])
      t.equal(coreOf(keeper).durableState.partitions.byName.size, 1)
      if (!staysHosted) return
      t.equal((await mesh.passUntil(other.storage('chest', { world: 'nether' }).take(DIRT, 64))).amount, 7n)
    },
  )

for (const meanwhile of ['runs', 'is stopped', 'is restored'])
  t.test(
    `a former host of a world has granted rights there to the retired server, and ${meanwhile}`,
    async (t) => {
      const worlds = ['nether']
      const chestOf = (node: MeshNode) => node.storage('chest', { world: 'nether' })
      const { keeper, mesh } = await ChangingMesh.found(t, { worlds })
      const options = { ...MEMBER, standingReport: true, formerGraceMs: 5_000 }
      let former = await mesh.ready('former', { ...options, worlds })
      const lost = await mesh.ready('lost', { ...MEMBER, worlds })
      chestOf(former).deposit(DIRT, 16)
      await mesh.pass(100)
      await mesh.passUntil(chestOf(lost).take(DIRT, 9))
      await mesh.passUntil(former.worlds.drop('nether'))
      await mesh.passUntil(copyDirectory(coreOf(former).environment.disk, '/backup'))
      former.storage('vault').deposit(DIRT, 1)
      await mesh.pass(1_000)
      if (meanwhile !== 'runs') await mesh.passUntil(former.stop())
      if (meanwhile === 'is restored') former = await mesh.ready('former', { ...options, dataDir: '/backup' })
      await mesh.lose('lost', keeper)
      await mesh.pass(30_000)
      t.strictSame(keeper.status().retiring, [])
      if (meanwhile === 'is stopped') former = await mesh.ready('former', options)
      await mesh.pass(30_000)
      t.equal(coreOf(keeper).retirements.get('lost')?.phase, 'over')
      t.equal(coreOf(former).durableState.partitions.byName.size, 1)
      t.equal((await mesh.passUntil(chestOf(keeper).take(DIRT, 64))).amount, 7n)
    },
  )

for (const isStopped of [false, true])
  t.test(
    `a former host has handed its rights to a server that is lost before it has written there, beside a ${isStopped ? 'stopped' : 'running'} host`,
    async (t) => {
      const worlds = ['nether']
      const { keeper, mesh } = await ChangingMesh.found(t)
      const former = await mesh.ready('former', { ...MEMBER, worlds })
      await mesh.ready('lost', { ...MEMBER, worlds })
      former.storage('chest', { world: 'nether' }).deposit(DIRT, 16)
      await mesh.passUntil(former.worlds.drop('nether'))
      const options = { ...MEMBER, standingReport: true, worlds }
      let host = await mesh.ready('host', options)
      if (isStopped) await mesh.passUntil(host.stop())
      await mesh.lose('lost', keeper)
      if (isStopped) await mesh.match('lost', 1)
      if (isStopped) host = await mesh.ready('host', options)
      await mesh.pass(30_000)
      t.equal(coreOf(keeper).retirements.get('lost')?.phase, 'over')
      t.equal((await mesh.passUntil(host.storage('chest', { world: 'nether' }).take(DIRT, 64))).amount, 16n)
    },
  )

t.test('a departure that learns of its success twice marks its directory once', async (t) => {
  const { mesh } = await ChangingMesh.found(t)
  const { durableState, environment, returned } = coreOf(await mesh.ready('match'))
  const renames = t.capture(environment.disk, 'rename', environment.disk.rename)
  returned.retired()
  await mesh.passUntil(Promise.all([returned.record(durableState.incarnation.replica), returned.recorded]))
  t.equal(renames().filter(({ args }) => args[1] === '/data/retired').length, 1)
})
