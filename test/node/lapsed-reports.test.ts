import t from 'tap'
import { HOLDING_PREFIX } from '../../src/consensus/kv/group-keys.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ChangingMesh, copyDirectory, DIRT, keysOf, MEMBER } from './changing-mesh.js'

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
  await mesh.passUntil(absent.stop())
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

t.test('a retirement ends although the only holder of its last writes drops their world', async (t) => {
  const worlds = ['nether']
  const vault = (node: MeshNode) => node.storage('vault', { world: 'nether' })
  const { keeper, mesh } = await ChangingMesh.found(t, { worlds })
  const holder = await mesh.ready('holder', { ...MEMBER, worlds })
  const lost = await mesh.ready('lost', { ...MEMBER, worlds })
  await mesh.passUntil((await mesh.ready('absent')).stop())
  vault(lost).deposit(DIRT, 10)
  await mesh.pass(2_000)
  const catchUp = lagBehind(keeper, 'lost')
  vault(lost).deposit(DIRT, 5)
  await mesh.pass(2_000)
  await mesh.lose('lost', keeper)
  await mesh.passUntil(holder.worlds.drop('nether', { force: true }))
  catchUp()
  await mesh.ready('absent')
  await mesh.pass(30_000)
  t.equal(phaseOf(keeper, 'lost'), 'over')
  t.equal((await mesh.passUntil(vault(keeper).take(DIRT, 100))).amount, 10n)
})
