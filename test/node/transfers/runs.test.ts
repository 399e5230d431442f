import t from 'tap'
import { describeRun } from '../../../src/admin/handlers/structure.js'
import { causesInSource, outageOf } from '../../../src/admin/transfer-causes.js'
import { type AttachedContainer, type Container, MemoryBackend } from '../../../src/index.js'
import { ContainerRun } from '../../../src/items/containers/container-run.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import { FaultyBackend } from '../../../src/testing/faulty-backend.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { gameOf } from '../../game-api/virtual-game.js'
import { historyMesh } from '../history-mesh.js'

t.test('any server learns how the container of a game behind the game API fares', async (t) => {
  await using mesh = new TestMesh()
  const [viewer, host] = [await mesh.start('viewer'), await mesh.start('host')]
  const place = { world: 'w', position: { x: 0, y: 0, z: 0 } }
  const anchor = await mesh.passUntil(host.anchors.create({ storage: 'vault', ...place }))
  const transfer = { ...place, anchor: anchor.id, direction: 'output' } as const
  const { id } = await mesh.passUntil(host.containerTransfers.create(transfer))
  const ask = () => mesh.passUntil(adminAccess(viewer).askForRuns([id]))
  t.strictSame(await ask(), { runs: [], unheard: [] })

  host.storage('vault').deposit('ore', 3)
  const { call } = gameOf(mesh, host)
  const { mark: session, position } = await call({ op: 'saves.open', scope: { world: 'w' } })
  await call({ op: 'saves.confirm', session, position })
  await call({ op: 'containerTransfers.fetch', id, amount: 40, session })
  t.match((await ask()).runs, [{ serverId: 'host', transferId: id, state: 'moving', moved: 3n }])

  await mesh.pass(10_000)
  t.match((await ask()).runs, [{ state: 'unvisited', moved: 3n }], 'its game may have crashed')

  // That is how a server of 0.10.0 treats the question.
  coreOf(host).auditor.reportRequests.receive = () => false
  t.strictSame(await ask(), { runs: [], unheard: [{ serverId: 'host', status: 'silent' }] })
})

t.test('a transfer names the world that has lost its last running host', async (t) => {
  await using mesh = new TestMesh()
  const viewer = await mesh.start('viewer')
  await mesh.start('voter')
  const host = await mesh.start('host', { worlds: ['nether'] })
  const anchorAt = async (x: number, ownWorld: boolean) => {
    const anchor = { storage: 'vault', world: 'nether', position: { x, y: 0, z: 0 }, ownWorld }
    return (await mesh.passUntil(host.anchors.create(anchor))).id
  }
  const ends = { from: await anchorAt(1, true), to: await anchorAt(2, false) }
  const transfer = await mesh.passUntil(host.transfers.create({ ...ends, items: ['*'] }))
  await mesh.pass(1_000)
  t.equal(describeRun(viewer, transfer, undefined).unhosted_world, undefined)
  mesh.crash('host')
  await mesh.pass(20_000)
  t.equal(describeRun(viewer, transfer, undefined).unhosted_world, 'nether')
})

t.test('a container at its level is told apart from a full or an empty one', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const placeAt = (x: number) => ({ world: 'w', position: { x, y: 0, z: 0 } })
  const anchor = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...placeAt(0) }))
  node.storage('vault').deposit('ore', 100)
  const ids: string[] = []
  const containers: AttachedContainer[] = []
  for (const [direction, start, space] of [
    ['output', 0, 64],
    ['output', 0, 3],
    ['input', 8, 64],
    ['input', 0, 64],
  ] as const) {
    const place = placeAt(ids.length + 1)
    const transfer = { ...place, anchor: anchor.id, direction, keepInContainer: 5 }
    ids.push((await mesh.passUntil(node.containerTransfers.create(transfer))).id)
    containers.push(node.containers.attach(oreChest(start, space), { ...place, scope: null }))
  }
  await mesh.pass(5_000)
  const { runs } = await mesh.passUntil(adminAccess(node).askForRuns(ids))
  t.strictSame(
    runs.map(({ state }) => state),
    ['at-level', 'target-full', 'at-level', 'idle'],
  )
  t.strictSame(
    containers.map((container) => container.progress()[0]!.state),
    ['target-full', 'target-full', 'idle', 'idle'],
    'programs get the states that the manual lists',
  )
  const causesAt = (leaveInStorage: number) =>
    causesInSource(node, { items: ['*'], leaveInStorage }, anchor, { serverId: 'a', state: 'idle' })
  t.strictSame([causesAt(95), causesAt(94)], [{ isAtLevel: true }, {}])
})

t.test('a server that has lost its majority says so of its transfers', async (t) => {
  const { a, mesh } = await historyMesh(t)
  mesh.crash('b')
  await mesh.pass(20_000)
  t.equal(outageOf(a), undefined)
  mesh.crash('c')
  await mesh.pass(20_000)
  t.equal(outageOf(a), 'no-majority')
})

t.test('a server that has lost its backend says so of its transfers', async (t) => {
  await using mesh = new TestMesh()
  const backend = new FaultyBackend(new MemoryBackend())
  const node = await mesh.start('a', { backend })
  await mesh.passUntil(node.ready)
  t.equal(outageOf(node), undefined)
  backend.isAway = true
  await mesh.pass(30_000)
  t.equal(outageOf(node), 'no-backend')
  backend.heal()
  await mesh.pass(60_000)
  t.equal(outageOf(node), undefined)
})

/** An output for each of two containers, on a storage with ore. */
async function twoOutputs(mesh: TestMesh) {
  const node = await mesh.start('a')
  const placeAt = (x: number) => ({ world: 'w', position: { x, y: 0, z: 0 } })
  const anchor = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...placeAt(0) }))
  node.storage('vault').deposit('ore', 100)
  const create = (x: number) =>
    mesh.passUntil(node.containerTransfers.create({ ...placeAt(x), anchor: anchor.id, direction: 'output' }))
  const [remote, attached] = [(await create(1)).id, (await create(2)).id]
  node.containers.attach(oreChest(0, 0), { ...placeAt(2), scope: null })
  const { call } = gameOf(mesh, node)
  const reportFull = () => call({ op: 'containerTransfers.fetch', id: remote, amount: 1, items: [] })
  const states = async () => {
    const { runs } = await mesh.passUntil(adminAccess(node).askForRuns([remote, attached]))
    return runs.map(({ state }) => state)
  }
  return { node, reportFull, states }
}

t.test('the report of a full container does not search the storage', async (t) => {
  await using mesh = new TestMesh()
  const { node, reportFull, states } = await twoOutputs(mesh)
  await mesh.pass(2_000)
  const searches = t.capture(ContainerRun.prototype, 'searchAgain', ContainerRun.prototype.searchAgain)
  t.match(await reportFull(), { amount: '0', state: 'target-full' })
  t.equal(searches().length, 0)
  t.strictSame(await states(), ['target-full', 'target-full'])
  t.equal(node.storage('vault').quantity('ore'), 100n)
})

t.test('a game that waits for a backup or for the disk is not taken for crashed', async (t) => {
  await using mesh = new TestMesh()
  const { node, reportFull, states } = await twoOutputs(mesh)
  const { serverHold } = coreOf(node)
  await reportFull()
  serverHold.answer({ step: 'hold', id: 'backup', limitMs: 30_000 }, () => undefined)
  await mesh.pass(10_000)
  t.strictSame(await states(), ['held', 'held'])
  serverHold.answer({ step: 'release', id: 'backup', limitMs: 0 }, () => undefined)
  t.strictSame(await states(), ['unvisited', 'target-full'])

  await reportFull()
  mesh.stallDisk('a')
  node.storage('vault').deposit('ore', 1)
  await mesh.pass(30_000)
  t.equal((await states())[0], 'held')
  mesh.heal()
})

function oreChest(start: number, space: number): Container {
  let held = start
  const change = (amount: number) => {
    held += amount
    return Math.abs(amount)
  }
  return {
    contents: () => (held > 0 ? [{ item: 'ore', amount: held }] : []),
    insert: (_, most) => change(Math.min(most, space - held)),
    extract: (_, most) => change(-Math.min(most, held)),
  }
}
