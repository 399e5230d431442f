import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

t.test('with tiers, a founder waits for a configured peer that it knows but does not hear', async (t) => {
  await using mesh = new TestMesh()
  const tiered = { tiersAbove: 3 }
  const peers: string[] = []
  for (const name of ['a', 'b', 'c', 'd']) peers.push((await mesh.start(name, tiered)).address)
  const founder = await mesh.start('founder', { ...tiered, peers })
  const { overlay } = coreOf(founder)
  await until(() => overlay.hasTiers, { mesh })
  await until(() => overlay.unheardPeers(), { mesh, is: [] })
  mesh.crash('d')
  await mesh.pass(30_000)
  t.same(overlay.unheardPeers(), [peers[3]], 'its group may still exist, so no second one may be founded')
})
