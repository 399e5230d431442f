import t, { type Test } from 'tap'
import type { HandOverProgress, MeshNode } from '../../../src/index.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import {
  GOLD,
  ORE,
  sharedOf,
  sleepyMesh,
  stock,
  untilAsleep,
  VAULTS,
  vault,
} from '../../durable/dormant/vaults.js'
import { virtualMesh } from '../../node/virtual-mesh.js'

const KEEPER = { keeper: true }
const vaults = Array.from({ length: VAULTS }, (_, number) => vault(number))

function rights(node: MeshNode, storage = 'vault', item = ORE): number {
  const { own, table } = sharedOf(node)
  const entry = table.findNamespace(CellKind.counter, storage)?.entries.get(item)
  return entry === undefined ? 0 : Number(own.rights(entry))
}

const vaultsOf = (node: MeshNode) => vaults.filter((id) => rights(node, id) > 0).length
const writesOf = (...nodes: MeshNode[]) => nodes.map((node) => sharedOf(node).ownReplica.known)

async function network(t: Test, options: TestNodeOptions = {}) {
  const mesh = virtualMesh(t)
  const lobby = await mesh.start('lobby', { ...KEEPER, ...options })
  const hub = await mesh.start('hub', { ...KEEPER, ...options })
  const mine = await mesh.start('mine', { worlds: ['nether'], ...options })
  await mesh.pass(8_000)
  return { mesh, lobby, hub, mine }
}

t.test('idle rights are divided among the keepers, and a quiet mesh then writes nothing', async (t) => {
  const { mesh, lobby, hub, mine } = await network(t)
  for (const id of vaults) for (const node of [lobby, hub, mine]) node.storage(id).deposit(ORE, 5)
  await mesh.pass(5_000)
  t.same([vaultsOf(mine), vaultsOf(lobby) + vaultsOf(hub)], [0, VAULTS])
  t.ok(vaultsOf(lobby) > 0 && vaultsOf(hub) > 0)
  const before = writesOf(lobby, hub, mine)
  await mesh.pass(70_000)
  mesh.cut('hub', 'lobby')
  mesh.cut('hub', 'mine')
  await mesh.pass(10_000)
  mesh.heal()
  await mesh.pass(20_000)
  t.same(writesOf(lobby, hub, mine), before, 'nor does a keeper that was cut off move anything')
})

t.test('a reserve and a busy storage stay until their demand is forgotten', async (t) => {
  const { mesh, mine } = await network(t)
  mine.storage('vault').deposit(ORE, 100)
  mine.storage('vault').tryWithdraw(ORE, 10)
  for (const item of [ORE, GOLD, 'dirt', 'sand']) mine.storage('shop').deposit(item, 100)
  for (const item of [GOLD, 'dirt', 'sand']) mine.storage('shop').tryWithdraw(item, 1)
  await mesh.pass(4_000)
  t.same([rights(mine), rights(mine, 'shop')], [9, 100])
  await mesh.pass(35_000)
  t.same([rights(mine), rights(mine, 'shop')], [0, 0])
})

t.test('what an undo may need stays through idleness, a hand-over, a stop and a restart', async (t) => {
  const { mesh, mine } = await network(t)
  const scope = { player: 'steve' }
  mine.checkpoints.commit(mine.checkpoints.begin(scope).mark)
  mine.storage('vault').deposit(ORE, 7, { scope })
  mine.storage('vault').deposit(ORE, 100)
  await mesh.pass(70_000)
  t.match(await mesh.passUntil(mine.handOver()), { handedOver: 0, keptForUndo: 1 })
  await mesh.passUntil(mine.stop())
  const again = await mesh.start('mine')
  await mesh.pass(15_000)
  t.equal(rights(again), 7)
  again.checkpoints.commit(again.checkpoints.begin(scope).mark)
  await mesh.pass(4_000)
  t.equal(rights(again), 0)
})

t.test('a stop hands over unless it keeps its rights, and the last keeper keeps all', async (t) => {
  const { mesh, lobby, hub, mine } = await network(t)
  mine.storage('vault').deposit(ORE, 1)
  await t.rejects(mine.stop({ depart: true, keepRights: true }), { code: 'INVALID_ARGUMENT' })
  await mesh.passUntil(mine.stop({ keepRights: true }))
  hub.storage('vault').deposit(ORE, 10)
  await mesh.passUntil(hub.stop())
  t.equal(rights(lobby), 10)
  t.match(lobby.members.list()[0], { serverId: 'hub', keeper: true })
  await t.rejects(lobby.handOver(), { code: 'HAND_OVER_FAILED' })
  await mesh.passUntil(lobby.stop())
  t.equal(rights(await mesh.start('lobby', KEEPER)), 10)
})

t.test('keepers that stop together give everything to the one that stays', async (t) => {
  const { mesh, lobby, hub, mine } = await network(t, KEEPER)
  for (const id of vaults) for (const node of [hub, mine]) node.storage(id).deposit(ORE, 5)
  await mesh.passUntil(Promise.all([hub.stop(), mine.stop()]))
  t.same(
    vaults.map((id) => rights(lobby, id)),
    vaults.map(() => 10),
  )
})

t.test('a keeper that has handed over gets nothing back, unless it was interrupted', async (t) => {
  const { mesh, lobby, hub, mine } = await network(t)
  const interruption = new AbortController()
  const interrupted = hub.handOver({ signal: interruption.signal })
  interruption.abort()
  await t.rejects(mesh.passUntil(interrupted), { code: 'ABORTED' })
  for (const id of vaults) mine.storage(id).deposit(ORE, 5)
  await mesh.pass(10_000)
  const share = vaultsOf(hub)
  t.ok(share > 0)
  const steps: HandOverProgress[] = []
  const result = await mesh.passUntil(hub.handOver({ onProgress: (step) => steps.push(step) }))
  t.same(result, { handedOver: share, keptForUndo: 0, withoutKeeper: 0 })
  t.same(steps.at(-1), { done: VAULTS, total: VAULTS })
  await mesh.pass(10_000)
  t.equal(vaultsOf(lobby), VAULTS)
})

t.test('a world that no keeper hosts keeps its rights', async (t) => {
  const { mesh, mine } = await network(t)
  const chest = mine.storage('chest', { world: 'nether' })
  chest.deposit(ORE, 5)
  await mesh.pass(5_000)
  t.match(await mesh.passUntil(mine.handOver()), { withoutKeeper: 1 })
  t.ok(chest.tryWithdraw(ORE, 5))
})

t.test('preload fetches the rights, which then stay for a while', async (t) => {
  const { mesh, lobby, mine } = await network(t)
  lobby.storage('vault').deposit(ORE, 64)
  await mesh.pass(5_000)
  await mesh.passUntil(mine.storage('vault').preload())
  t.equal(rights(mine), 64)
  await mesh.pass(25_000)
  t.equal(rights(mine), 64)
  await mesh.pass(10_000)
  t.equal(rights(mine), 0)
})

t.test('dormant storages reach the first keeper, and a second one only at a stop', async (t) => {
  const mesh = sleepyMesh(t)
  const mine = await mesh.start('mine')
  stock(mine)
  await untilAsleep(mesh, mine)
  const lobby = await mesh.start('lobby', KEEPER)
  await mesh.pass(10_000)
  t.equal(vaultsOf(lobby), VAULTS)
  await untilAsleep(mesh, lobby)
  const hub = await mesh.start('hub', KEEPER)
  await mesh.pass(10_000)
  t.equal(vaultsOf(hub), 0)
  await mesh.passUntil(lobby.stop())
  t.equal(vaultsOf(hub), VAULTS)
})

t.test('an edge hands over to a keeper with which it has no link', async (t) => {
  const { mesh } = await network(t, { keeper: false, tiersAbove: 2 })
  const edge = { tiersAbove: 2, hub: 'never', role: 'member' } as const
  const keeper = await mesh.start('keeper', { ...edge, ...KEEPER })
  const match = await mesh.start('match', edge)
  await mesh.pass(60_000)
  t.match(match.members.list()[1], { serverId: 'keeper', linked: false })
  match.storage('vault').deposit(ORE, 5)
  t.match(await mesh.passUntil(match.handOver()), { handedOver: 1 })
  match.storage('vault').deposit(ORE, 5)
  await mesh.passUntil(match.stop({ depart: true }))
  await mesh.pass(1_000)
  t.equal(rights(keeper), 10)
})

t.test('a keeper needs a disk, and cannot be an observer', async (t) => {
  const { mesh } = await network(t)
  await t.rejects(mesh.start('x', { ...KEEPER, observer: true }), { message: /^keeper: / })
  await t.rejects(mesh.start('y', { ...KEEPER, dataDir: undefined as never }), { message: /^keeper: / })
})
