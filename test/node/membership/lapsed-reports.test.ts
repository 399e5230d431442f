import t from 'tap'
import { HOLDING_PREFIX } from '../../../src/consensus/kv/group-keys.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { ChangingMesh, copyDirectory, DIRT, keysOf, MEMBER } from '../changing-mesh.js'
import { stopWithoutReport } from '../stop-without-report.js'

const worlds = ['nether']
const HOST = { ...MEMBER, worlds }
const STANDING_HOST = { ...HOST, standingReport: true }
const vault = (node: MeshNode) => node.storage('vault', { world: 'nether' })
const phaseOf = (node: MeshNode, server: string) => coreOf(node).retirements.get(server)?.phase

/** Keeps the writes of these servers from a node, until the returned function is called. */
function lagBehind(node: MeshNode, ...servers: string[]): () => void {
  const { gone } = coreOf(node).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, replica, to) =>
    !servers.some((server) => replica.startsWith(`${server}@`)) && takes(partition, replica, to)
  return () => {
    gone.takes = takes
  }
}

/** A mesh in which `lost` has deposited 10, and `holder` has a backup from then. */
async function withBackup(t: Parameters<typeof ChangingMesh.found>[0]) {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const holder = await mesh.ready('holder')
  const lost = await mesh.match('lost', 10)
  await mesh.pass(3_000)
  await mesh.passUntil(copyDirectory(coreOf(holder).environment.disk, '/backup'))
  return { holder, keeper, lost, mesh }
}

t.test('a retirement ends although its only holder returns from a backup as the same replica', async (t) => {
  const { holder, keeper, lost, mesh } = await withBackup(t)
  const catchUp = lagBehind(keeper, 'lost')
  const absent = await mesh.ready('absent')
  await mesh.passUntil(stopWithoutReport(absent))
  await mesh.passUntil(copyDirectory(coreOf(holder).environment.disk, '/backup'))
  lost.storage('vault').deposit(DIRT, 5)
  await mesh.pass(2_000)
  await mesh.lose('lost', keeper)
  t.strictSame(keysOf(keeper, `${HOLDING_PREFIX}lost/`), ['holder', 'keeper'])
  mesh.crash('holder')
  catchUp()
  const restored = await mesh.ready('holder', { ...MEMBER, dataDir: '/backup' })
  t.equal(restored.status().replica, holder.status().replica)
  await mesh.ready('absent')
  await mesh.pass(30_000)
  t.equal(phaseOf(keeper, 'lost'), 'over')
  t.equal(await mesh.takeAll(keeper), 10n)
})

t.test('a new round of reports still awaits a member that only a deleted report named', async (t) => {
  const { holder, keeper, lost, mesh } = await withBackup(t)
  // The restored holder is then a new replica.
  holder.storage('other').deposit(DIRT, 1)
  await mesh.pass(1_000)
  const catchUp = lagBehind(keeper, 'lost', 'stranger')
  for (const server of ['holder', 'lost']) mesh.cut(server, 'keeper')
  await mesh.pass(40_000)
  const starting = mesh.start('stranger', { ...MEMBER, peers: [holder.address!, lost.address!] })
  mesh.cut('stranger', 'keeper')
  await starting
  await mesh.pass(15_000)
  lost.storage('vault').deposit(DIRT, 5)
  await mesh.pass(2_000)
  mesh.crash('stranger')
  await mesh.lose('lost', keeper)
  mesh.heal()
  await mesh.pass(40_000)
  mesh.crash('holder')
  catchUp()
  await mesh.start('holder', { ...MEMBER, dataDir: '/backup' })
  await mesh.pass(30_000)
  t.match(keeper.status().retiring, [{ phase: 'fenced', waitsFor: ['stranger'] }])
  await mesh.start('stranger', MEMBER)
  await mesh.pass(60_000)
  t.equal(await mesh.takeAll(keeper), 15n)
})

for (const thenStops of [false, true])
  t.test(
    `a retirement ends although the only holder drops the world${thenStops ? ' and stops' : ''}`,
    async (t) => {
      const { keeper, mesh } = await ChangingMesh.found(t, { worlds })
      const holder = await mesh.ready('holder', STANDING_HOST)
      const lost = await mesh.ready('lost', HOST)
      await mesh.passUntil(stopWithoutReport(await mesh.ready('absent')))
      vault(lost).deposit(DIRT, 10)
      await mesh.pass(2_000)
      const catchUp = lagBehind(keeper, 'lost')
      vault(lost).deposit(DIRT, 5)
      await mesh.pass(2_000)
      await mesh.lose('lost', keeper)
      await mesh.passUntil(holder.worlds.drop('nether', { force: true }))
      if (thenStops) await mesh.passUntil(holder.stop())
      catchUp()
      await mesh.ready('absent')
      await mesh.pass(60_000)
      t.strictSame(keeper.status().retiring, [])
      t.equal((await mesh.passUntil(vault(keeper).take(DIRT, 100))).amount, 10n)
    },
  )

t.test('a world that has moved since the reports is folded without a member that is now off', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const [holder, lost] = [await mesh.ready('holder', HOST), await mesh.ready('lost', HOST)]
  const [early, next] = [await mesh.ready('early'), await mesh.ready('next')]
  await mesh.passUntil(stopWithoutReport(await mesh.ready('absent')))
  vault(lost).deposit(DIRT, 10)
  await mesh.pass(5_000)
  await mesh.lose('lost', keeper)
  await mesh.passUntil(early.stop())
  await mesh.passUntil(next.worlds.add('nether'))
  await mesh.pass(3_000)
  await mesh.passUntil(holder.worlds.drop('nether'))
  await mesh.passUntil(next.stop())
  await mesh.ready('absent')
  await mesh.pass(10_000)
  const host = await mesh.ready('next')
  await mesh.pass(60_000)
  t.equal((await mesh.passUntil(vault(host).take(DIRT, 100))).amount, 10n)
})

t.test('a new round keeps the final numbers of a fold that is released', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t, { worlds })
  await mesh.ready('holder', HOST)
  const lost = await mesh.ready('lost', HOST)
  lost.storage('vault').deposit(DIRT, 7)
  await mesh.pass(3_000)
  const { gone } = coreOf(keeper).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, ...write) => partition === '' && takes(partition, ...write)
  vault(lost).deposit(DIRT, 5)
  await mesh.pass(2_000)
  await mesh.lose('lost', keeper)
  await mesh.pass(10_000)
  const finalRows = () =>
    coreOf(keeper)
      .retirements.get('lost')!
      .portions.find(({ partition }) => partition === '')?.rows
  const fixed = finalRows()
  t.equal(fixed?.length, 1)
  await mesh.lose('holder', keeper)
  gone.takes = takes
  await mesh.pass(60_000)
  t.equal(phaseOf(keeper, 'lost'), 'over')
  t.strictSame(finalRows(), fixed)
})

for (const loss of ['retired', 'retired after another host has gone', 'restored'] as const)
  t.test(`a settled portion ends although its successor is ${loss}`, async (t) => {
    const { keeper, mesh } = await ChangingMesh.found(t)
    const successor = await mesh.ready('a-successor', HOST)
    const other = loss === 'retired after another host has gone' ? await mesh.ready('other', HOST) : undefined
    const off = await mesh.ready('off', STANDING_HOST)
    const lost = await mesh.ready('lost', HOST)
    vault(lost).deposit(DIRT, 10)
    await mesh.pass(2_000)
    await mesh.passUntil(off.stop())
    await mesh.passUntil(copyDirectory(coreOf(successor).environment.disk, '/backup'))
    vault(lost).deposit(DIRT, 5)
    await mesh.pass(2_000)
    await mesh.lose('lost', keeper)
    await mesh.pass(10_000)
    if (other) await mesh.passUntil(other.worlds.drop('nether'))
    if (loss === 'restored') {
      mesh.crash('a-successor')
      await mesh.start('a-successor', { ...HOST, dataDir: '/backup' })
    } else await mesh.lose('a-successor', keeper)
    const back = await mesh.ready('off', STANDING_HOST)
    await mesh.pass(90_000)
    t.strictSame(keeper.status().retiring, [])
    t.equal((await mesh.passUntil(vault(back).take(DIRT, 100))).amount, 10n)
  })

t.test('an heir awaits what a stopped member holds of an earlier server of a reused name', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  await mesh.ready('successor', HOST)
  const [early, late] = [await mesh.ready('early', STANDING_HOST), await mesh.ready('late', STANDING_HOST)]
  const lost = await mesh.ready('lost', HOST)
  vault(lost).deposit(DIRT, 10)
  await mesh.pass(2_000)
  await mesh.passUntil(early.stop())
  await mesh.passUntil(vault(lost).take(DIRT, 4))
  await mesh.pass(2_000)
  await mesh.passUntil(late.stop())
  await mesh.lose('lost', keeper)
  await mesh.pass(10_000)
  await mesh.match('lost', 1)
  await mesh.lose('lost', keeper)
  await mesh.pass(10_000)
  await mesh.lose('successor', keeper)
  const back = await mesh.start('early', STANDING_HOST)
  await mesh.start('late', STANDING_HOST)
  await mesh.pass(90_000)
  t.equal((await mesh.passUntil(vault(back).take(DIRT, 100))).amount, 6n)
})

t.test('a portion does not grow while its name is reused and a stopped member keeps it open', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const off = await mesh.ready('off', { ...MEMBER, standingReport: true })
  const first = await mesh.match('match', 1)
  await mesh.passUntil(off.stop())
  await mesh.depart(first)
  for (let life = 0; life < 40; life++) {
    await mesh.pass(5_000)
    await mesh.depart(await mesh.match('match', 1))
  }
  await mesh.pass(5_000)
  const { phase, portions } = coreOf(keeper).retirements.get('match')!
  t.strictSame(
    [phase, portions.map(({ rows }) => rows.length)],
    ['taken', [2]],
    'the replica that the member met, and the last',
  )
})
