import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

t.test('with tiers, a founder waits for a configured peer that it knows but does not hear', async (t) => {
  await using mesh = new TestMesh()
  const tiered = { tiersAbove: 3, found: false }
  const peers: string[] = []
  for (const name of ['a', 'b', 'c', 'd']) peers.push((await mesh.start(name, tiered)).address)
  await mesh.pass(5_000)
  mesh.crash('d')
  await mesh.pass(30_000)
  const founder = await mesh.start('founder', { ...tiered, peers, found: true })
  await mesh.pass(30_000)
  t.ok(coreOf(founder).overlay.hasTiers)
  t.same(coreOf(founder).overlay.unheardPeers(), [peers[3]])
  t.equal(founder.raft.view(), undefined, 'that peer may have a group, so no second one is founded')
  await mesh.start('d', tiered)
  await until(() => founder.raft.view()?.leader, { mesh })
})
