import t, { type Test } from 'tap'
import { type HandOverProgress, type MeshNode, memorySaves, plainInventory } from '../../../src/index.js'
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
import { warningsOf } from '../../saves/carrier.js'
import { fillDisk } from '../fill-disk.js'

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

// With beats the sweep comes later, when the demand has decayed a little more.
for (const [beats, reserve] of [
  [true, 8],
  [false, 9],
] as const)
  t.test(
    `a reserve and a busy storage stay until their demand is forgotten, with beats: ${beats}`,
    async (t) => {
      const { mesh, mine } = await network(t, { beats })
      mine.storage('vault').deposit(ORE, 100)
      mine.storage('vault').tryWithdraw(ORE, 10)
      for (const item of [ORE, GOLD, 'dirt', 'sand']) mine.storage('shop').deposit(item, 100)
      for (const item of [GOLD, 'dirt', 'sand']) mine.storage('shop').tryWithdraw(item, 1)
      await mesh.pass(4_000)
      t.same([rights(mine), rights(mine, 'shop')], [reserve, 100])
      await mesh.pass(35_000)
      t.same([rights(mine), rights(mine, 'shop')], [0, 0])
    },
  )

t.test('what an undo may need stays through idleness, a hand-over, a stop and a restart', async (t) => {
  const { mesh, mine } = await network(t)
  const scope = { player: 'steve' }
  mine.checkpoints.commit(mine.checkpoints.begin(scope, { withholdUnsaved: false }).mark)
  mine.storage('vault').deposit(ORE, 7, { scope })
  mine.storage('vault').deposit(ORE, 100)
  await mesh.pass(70_000)
  t.match(await mesh.passUntil(mine.handOver()), { handedOver: 0, keptForUndo: 1 })
  await mesh.passUntil(mine.stop())
  const again = await mesh.start('mine')
  await mesh.pass(15_000)
  t.equal(rights(again), 7)
  again.checkpoints.commit(again.checkpoints.begin(scope, { accept: true }).mark)
  await mesh.pass(6_000)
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

t.test('a preload with a signal lasts until the last one fires, and yields to any request', async (t) => {
  const { mesh, lobby, mine } = await network(t)
  lobby.storage('vault').deposit(ORE, 64)
  await mesh.pass(5_000)
  const [first, second] = [new AbortController(), new AbortController()]
  for (const { signal } of [first, second]) await mesh.passUntil(mine.storage('vault').preload({ signal }))
  first.abort()
  await mesh.pass(40_000)
  t.equal(rights(mine), 64)
  t.equal((await mesh.passUntil(lobby.storage('vault').take(ORE, 60))).amount, 60n)
  lobby.storage('vault').deposit(ORE, 10)
  await mesh.pass(10_000)
  t.ok(rights(mine) <= 4, 'nothing is fetched back')
  mine.storage('vault').deposit(GOLD, 1)
  second.abort()
  await mesh.pass(10_000)
  t.same([rights(mine), rights(mine, 'vault', GOLD)], [0, 0])
  await mesh.passUntil(mine.storage('vault').preload({ signal: second.signal }))
  t.equal(rights(mine), 0, 'a window that is already closed fetches nothing')
})

t.test("a session's preload keeps a storage awake, and ends with the session", async (t) => {
  const mesh = sleepyMesh(t)
  const lobby = await mesh.start('lobby', KEEPER)
  const mine = await mesh.start('mine')
  stock(lobby)
  await mesh.pass(5_000)
  await untilAsleep(mesh, mine)
  const options = { ...memorySaves().of('steve'), ...plainInventory({}) }
  const session = await mesh.passUntil(mine.saves.open({ player: 'steve' }, options))
  await mesh.passUntil(session.storage(vault(0)).preload({ signal: new AbortController().signal }))
  await mesh.pass(35_000)
  t.ok(sharedOf(mine).table.awakeNamespace(CellKind.counter, vault(0)))
  t.equal(vaultsOf(mine), 1)
  await mesh.passUntil(session.close())
  await mesh.pass(10_000)
  t.equal(vaultsOf(mine), 0)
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

t.test('a restarted keeper is given rights as soon as it is ready', async (t) => {
  for (const end of ['a stop', 'a kill during the stop', 'a crash']) {
    const { mesh, lobby, hub } = await network(t)
    if (end === 'a stop') await mesh.passUntil(lobby.stop())
    else {
      if (end !== 'a crash') await mesh.passUntil(lobby.handOver())
      mesh.crash('lobby')
    }
    hub.storage('vault').deposit(ORE, 10)
    await mesh.pass(20_000)
    const again = await mesh.start('lobby', KEEPER)
    await mesh.passUntil(again.ready)
    const { keptRights } = await mesh.passUntil(hub.stop())
    t.strictSame([keptRights, rights(again)], [false, 10], `after ${end}`)
  }
})

t.test('a keeper with a full disk is granted nothing on any path', async (t) => {
  const paths: Record<string, (mine: MeshNode) => Promise<unknown> | undefined> = {
    idleness: () => undefined,
    'a hand-over': (mine) => mine.handOver(),
    'a stop': (mine) => mine.stop(),
    'a departure': (mine) => mine.stop({ depart: true }),
  }
  for (const [path, give] of Object.entries(paths)) {
    const { mesh, lobby, hub, mine } = await network(t, { worlds: ['nether'] })
    for (const id of vaults) mine.storage(id).deposit(ORE, 5)
    // Only on the idle path does the keeper miss the deposits. On the others it owes no acknowledgement.
    if (path !== 'idleness') await mesh.pass(500)
    fillDisk(hub)
    await mesh.passUntil(Promise.resolve(give(mine)))
    await mesh.pass(15_000)
    t.equal(vaultsOf(lobby), VAULTS, path)
    fillDisk(hub, false)
  }
})

t.test(
  'storages fall asleep without a grant to a full keeper, which gets them when it has room',
  async (t) => {
    const mesh = sleepyMesh(t)
    const lobby = await mesh.start('lobby', KEEPER)
    const mine = await mesh.start('mine')
    await mesh.pass(10_000)
    fillDisk(lobby)
    for (const id of vaults) mine.storage(id).deposit(ORE, 5)
    await untilAsleep(mesh, mine)
    t.equal(vaultsOf(mine), VAULTS)
    fillDisk(lobby, false)
    await mesh.pass(100_000)
    t.equal(vaultsOf(lobby), VAULTS)
  },
)

t.test('a stop says so if it keeps rights for lack of a keeper', async (t) => {
  for (const why of ['is off', 'has a full disk', 'is not asked', 'has nothing to get']) {
    const mesh = virtualMesh(t)
    const { logger, warnings } = warningsOf()
    const lobby = await mesh.start('lobby', KEEPER)
    const mine = await mesh.start('mine', { logger })
    await mesh.pass(8_000)
    if (why === 'has a full disk') fillDisk(lobby)
    else await mesh.passUntil(lobby.stop())
    if (why !== 'has nothing to get') mine.storage('vault').deposit(ORE, 5)
    const { keptRights } = await mesh.passUntil(mine.stop({ keepRights: why === 'is not asked' }))
    const said = warnings.filter((warning) => warning.includes('stops with its rights')).length
    const isKept = why === 'is off' || why === 'has a full disk'
    t.strictSame([keptRights, said], [isKept, Number(isKept)], `the keeper ${why}`)
    fillDisk(lobby, false)
  }
})

t.test('a keeper needs a disk, and cannot be an observer', async (t) => {
  const { mesh } = await network(t)
  await t.rejects(mesh.start('x', { ...KEEPER, observer: true }), { message: /^keeper: / })
  await t.rejects(mesh.start('y', { ...KEEPER, dataDir: undefined as never }), { message: /^keeper: / })
})
