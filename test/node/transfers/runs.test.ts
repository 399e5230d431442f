import t from 'tap'
import { describeRun } from '../../../src/admin/handlers/structure.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { gameOf } from '../../game-api/virtual-game.js'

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
  t.equal(describeRun(viewer, transfer).unhosted_world, undefined)
  mesh.crash('host')
  await mesh.pass(20_000)
  t.equal(describeRun(viewer, transfer).unhosted_world, 'nether')
})
