import assert from 'node:assert/strict'
import t, { type Test } from 'tap'
import { serverOfReplica } from '../../../src/base/model/identity.js'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import type { MeshNode } from '../../../src/index.js'
import { planRetirement } from '../../../src/mesh/membership/retire.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import { deltaFromTuple } from '../../../src/state/codec/delta-codec.js'
import { claimantOf } from '../../../src/state/gc/claimant.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { virtualMesh } from '../virtual-mesh.js'

/** Three servers, of which `mine` has the rights to all ten diamonds. */
async function mineWithDiamonds(t: Test, world?: string) {
  const mesh = virtualMesh(t)
  const hosting = { worlds: world === undefined ? [] : [world] }
  const ofMine = { ...hosting, keyFile: '/mine.key' }
  const vaultOn = (node: MeshNode) => node.storage('vault', world === undefined ? {} : { world })
  const lobby = await mesh.start('lobby', hosting)
  const city = await mesh.start('city', hosting)
  const mine = await mesh.start('mine', ofMine)
  vaultOn(mine).deposit('diamond', 10)
  await mesh.pass(5_000)
  return {
    mesh,
    lobby,
    city,
    mine,
    vaultOn,
    take: async (node: MeshNode, most = 10) =>
      (await mesh.passUntil(vaultOn(node).take('diamond', most))).amount,
    startOnNewDisk: (options: TestNodeOptions = {}) =>
      mesh.start('mine', { ...ofMine, dataDir: '/new-disk', ...options }),
    /** Plans the retirement of `mine` now. It reaches the Raft log when the returned function is called. */
    retireSlowly() {
      const { parts } = coreOf(lobby).trust
      const { comparisons, operations } = planRetirement(parts, ['mine'])!
      return () => mesh.passUntil(parts.store.transact({ comparisons, success: operations }))
    },
    isolate(server: string) {
      mesh.heal()
      for (const other of ['lobby', 'city', 'mine']) if (other !== server) mesh.cut(server, other)
    },
  }
}

/** Keeps a server's shared writes from a node, as if they came last in a long load, until the returned function is called. */
function delayWrites(node: MeshNode, writer: string): () => void {
  const { replicator } = coreOf(node).gossip
  const { onDelta } = replicator
  replicator.onDelta = (peer, tuple, bytes) => {
    const { partition, replica } = deltaFromTuple(tuple)
    if (partition !== '' || serverOfReplica(replica) !== writer) onDelta.call(replicator, peer, tuple, bytes)
  }
  return () => {
    replicator.onDelta = onDelta
  }
}

/** Makes a method do nothing until the returned function is called. */
function suspend(target: object, method: string): () => void {
  assert(method in target)
  Reflect.set(target, method, () => undefined)
  return () => void Reflect.deleteProperty(target, method)
}

for (const world of [undefined, 'nether'])
  t.test(`former rights in ${world ?? 'the shared partition'} wait for the member list`, async (t) => {
    const { city, isolate, mesh, startOnNewDisk, take, vaultOn } = await mineWithDiamonds(t, world)
    isolate('lobby')
    // Links that are still open would deliver the grant at the next heal.
    await mesh.pass(45_000)
    t.equal(await take(city, 6), 6n)
    mesh.crash('mine')
    isolate('city')
    await mesh.pass(40_000)
    const mine = await startOnNewDisk()
    const resume = delayWrites(mine, 'city')
    await mesh.pass(5_000)
    t.same(coreOf(mine).view.otherServers(), ['lobby'])
    resume()
    await mesh.pass(10_000)
    t.equal(vaultOn(mine).visible('diamond'), 10n, 'only city knows what it has borrowed')
    t.equal(await take(mine), 0n)
    mesh.heal()
    await mesh.pass(40_000)
    t.equal(await take(mine), 4n)
  })

t.test('a server that is behind on retirements claims nothing when its links close', async (t) => {
  const { city, isolate, lobby, mesh, startOnNewDisk, take, vaultOn } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  // The reclaim begins only after the cut, because an heir's fold would tell the new server of its retirement.
  const reclaims = [lobby, city].map((node) => suspend(coreOf(node).retirements, 'takeStep'))
  await mesh.passUntil(lobby.members.retire(['mine']))
  // The retirement would wait for the new server if the others had its member cell.
  const delays = [lobby, city].map((node) => delayWrites(node, 'mine'))
  const mine = await startOnNewDisk()
  // The Raft log is slower than the load.
  const raft = suspend(coreOf(mine).groups, 'receive')
  await mesh.pass(500)
  isolate('mine')
  for (const resume of [...reclaims, ...delays, raft]) resume()
  t.equal(vaultOn(mine).quantity('diamond'), 10n)
  await mesh.pass(45_000)
  t.equal(mine.status().links, 0)
  t.equal(await take(lobby, 6), 6n, 'an heir has the rights')
  t.equal(await take(mine), 0n)
  mesh.heal()
  await mesh.pass(40_000)
  t.equal(await take(mine), 4n)
})

t.test('a new server that dies before anybody has its writes locks no former rights', async (t) => {
  const { city, lobby, mesh, startOnNewDisk, take } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  const mine = await startOnNewDisk()
  for (const node of [lobby, city, mine]) delayWrites(node, 'pod')
  mesh.cut('mine', 'city')
  await mesh.start('pod')
  await mesh.pass(2_500)
  mesh.crash('pod')
  await mesh.pass(1_000)
  mesh.heal()
  await mesh.pass(60_000)
  t.equal(await take(mine), 10n)
})

t.test('a server that has loaded all there is gets its rights back without any link', async (t) => {
  const { isolate, mesh, startOnNewDisk, take } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  const mine = await startOnNewDisk()
  await mesh.pass(500)
  isolate('mine')
  await mesh.pass(45_000)
  t.equal(await take(mine), 10n)
})

t.test('nobody lends to a server that could vanish without a write', async (t) => {
  const { city, lobby, mesh, mine, take, vaultOn } = await mineWithDiamonds(t)
  for (const node of [lobby, city, mine]) delayWrites(node, 'pod')
  const pod = await mesh.start('pod')
  await mesh.passUntil(pod.ready)
  t.strictSame([vaultOn(pod).quantity('diamond'), await take(pod)], [10n, 0n])
  mesh.crash('pod')
  const next = await mesh.start('next')
  await mesh.passUntil(next.ready)
  t.equal(await take(next), 10n, 'any other new server borrows at once')
})

t.test('a server claims nothing while the others could retire its past without it', async (t) => {
  const { city, isolate, lobby, mesh, startOnNewDisk, take } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  for (const node of [lobby, city]) delayWrites(node, 'mine')
  const mine = await startOnNewDisk()
  await mesh.pass(500)
  isolate('mine')
  await mesh.pass(45_000)
  t.same(mine.status().formersWaitFor, ['city', 'lobby'])
  await mesh.passUntil(lobby.members.retire(['mine']))
  await mesh.pass(5_000)
  t.strictSame([await take(lobby), await take(mine)], [10n, 0n])
})

t.test('a retirement that overtakes a claim makes the claimant the heir', async (t) => {
  const { city, lobby, mesh, retireSlowly, startOnNewDisk, take } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  const commit = retireSlowly()
  const mine = await startOnNewDisk()
  await mesh.pass(500)
  const delays = [lobby, city].map((node) => delayWrites(node, 'mine'))
  await mesh.pass(5_000)
  t.equal(await take(mine), 10n)
  // The claimant would otherwise see another heir's fold, and borrow the rights back at once.
  for (const writer of ['lobby', 'city']) delays.unshift(delayWrites(mine, writer))
  await commit()
  await mesh.pass(10_000)
  t.equal(await take(lobby), 0n)
  for (const resume of delays) resume()
  mine.storage('vault').deposit('diamond', 1)
  await mesh.pass(20_000)
  t.strictSame([lobby.status().retiring, await take(city)], [[], 1n])
})

t.test('a retirement ends although an heir of the retired name has a former replica', async (t) => {
  const { lobby, mesh, retireSlowly, startOnNewDisk, take } = await mineWithDiamonds(t)
  mesh.crash('mine')
  await mesh.pass(20_000)
  const commit = retireSlowly()
  await startOnNewDisk()
  await mesh.pass(5_000)
  mesh.crash('mine')
  await mesh.pass(20_000)
  await commit()
  await startOnNewDisk({ dataDir: '/third-disk', formerGraceMs: 5_000 })
  await mesh.pass(30_000)
  t.strictSame([lobby.status().retiring, await take(lobby)], [[], 10n])
})

for (const remedy of ['a link', 'reclaim'])
  t.test(`a server whose first load broke off starts alone, and claims only after ${remedy}`, async (t) => {
    const { isolate, mesh, startOnNewDisk, take, vaultOn } = await mineWithDiamonds(t)
    mesh.crash('mine')
    await mesh.pass(20_000)
    const listen = { host: 'mine', port: 7000 }
    let mine = await startOnNewDisk({ listen })
    for (const writer of ['lobby', 'city']) delayWrites(mine, writer)
    await mesh.pass(1_000)
    isolate('mine')
    for (const start of ['second', 'third']) {
      mesh.crash('mine')
      mine = await startOnNewDisk({ listen, peers: [] })
      await mesh.passUntil(mine.ready, { timeoutMs: 100 })
      await mesh.passUntil(vaultOn(mine).deposit('dirt', 1).reached('QUORUM'))
      await mesh.pass(6_000)
      t.strictSame([vaultOn(mine).quantity('diamond'), await take(mine)], [10n, 0n], `the ${start} start`)
    }
    t.equal(adminAccess(mine).strandedReplicas().length, 1)
    if (remedy === 'reclaim') {
      await mesh.passUntil(mine.members.takeOver())
      mesh.crash('mine', { losePower: true })
      mine = await startOnNewDisk({ listen, peers: [] })
    } else mesh.heal()
    await mesh.pass(60_000)
    t.strictSame([await take(mine), coreOf(mine).presence.admission], [10n, 'admitted'])
  })

t.test('a claim that an heir has voided is not given back to it', async (t) => {
  const { city, lobby, mesh, mine: lost, retireSlowly, startOnNewDisk } = await mineWithDiamonds(t)
  const { replica } = lost.status()
  mesh.crash('mine')
  await mesh.pass(20_000)
  const commit = retireSlowly()
  const mine = await startOnNewDisk()
  await mesh.pass(5_000)
  // An earlier retirement of the name may have fixed another heir.
  for (const node of [lobby, city, mine])
    for (const method of ['appointsClaimant', 'ended']) suspend(coreOf(node).retirements, method)
  await commit()
  await mesh.pass(5_000)
  const { own, table } = coreOf(mine).durableState.partitions.shared
  const entry = table.findNamespace(CellKind.counter, 'vault')!.entries.values().next().value!
  // The return of an excess may have waited for the disk until now.
  own.claim(entry, replica, -4)
  await mesh.passUntil(mine.storage('other').deposit('dirt', 1).reached('QUORUM'))
  t.same(table.counters.grants(table.findCell(entry, coreOf(mine).partition('')!.ownReplica.index)), [])
  t.equal(own.rights(entry), 0)
})

t.test('a claim that is given back before it is durable is not due a second time', async (t) => {
  const { mesh, mine: lost, startOnNewDisk } = await mineWithDiamonds(t)
  const { replica } = lost.status()
  mesh.crash('mine')
  await mesh.pass(20_000)
  const mine = await startOnNewDisk()
  await mesh.pass(5_000)
  const { own, table } = coreOf(mine).durableState.partitions.shared
  const entry = table.findNamespace(CellKind.counter, 'vault')!.entries.values().next().value!
  own.claim(entry, replica, 4)
  own.closeGeneration()
  own.claim(entry, replica, -4)
  const totals: unknown[] = []
  const merged = own.merged.bind(own)
  own.merged = (generation) => {
    merged(generation)
    totals.push(own.grantedTotal(entry, replica))
  }
  await mesh.passUntil(mine.storage('other').deposit('dirt', 1).reached('QUORUM'))
  t.strictSame(totals.slice(0, 2), [-10, -10])
})

t.test('a first load that broke off after the writes of a world strands the server too', async (t) => {
  const { isolate, mesh, startOnNewDisk, take, vaultOn } = await mineWithDiamonds(t, 'nether')
  mesh.crash('mine')
  await mesh.pass(20_000)
  const loading = await startOnNewDisk()
  for (const writer of ['lobby', 'city', 'mine']) delayWrites(loading, writer)
  await mesh.pass(1_000)
  isolate('mine')
  mesh.crash('mine')
  const mine = await startOnNewDisk({ peers: [] })
  await mesh.pass(10_000)
  t.strictSame([vaultOn(mine).quantity('diamond'), await take(mine)], [10n, 0n])
})

for (const hasClaimed of [true, false])
  t.test(
    `a dormant storage shows that a replacement has ${hasClaimed ? 'claimed' : 'only deposited'}`,
    async (t) => {
      const mesh = virtualMesh(t)
      mesh.tuning = { dormancy: { ...DEFAULT_TUNING.dormancy, worthPackingCells: 1, idleMs: 2_000 } }
      const ofMine = { role: 'member', keyFile: '/mine.key' } as const
      const lobby = await mesh.start('lobby')
      await mesh.start('town', { role: 'member' })
      const lost = await mesh.start('mine', ofMine)
      const { replica } = lost.status()
      lobby.storage('vault').deposit('dirt', 10)
      lost.storage('vault').deposit('diamond', 10)
      await mesh.pass(3_000)
      await mesh.passUntil(lost.storage('vault').take('dirt', 2))
      await mesh.pass(1_000)
      // No claim is made while a member is away.
      for (const server of hasClaimed ? ['mine'] : ['mine', 'town']) mesh.crash(server)
      await mesh.pass(20_000)
      const mine = await mesh.start('mine', { ...ofMine, dataDir: '/new-disk' })
      await mesh.passUntil(mine.ready)
      mine.storage('vault').deposit('stone', 1)
      await mesh.pass(15_000)
      const later = mine.status().replica
      mesh.crash('mine')
      await mesh.pass(90_000)
      const { shared } = coreOf(lobby).durableState.partitions
      t.notOk(shared.table.awakeNamespace(CellKind.counter, 'vault'))
      t.equal(claimantOf(shared, replica), hasClaimed ? later : undefined)
    },
  )
