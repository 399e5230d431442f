import t from 'tap'
import { coreOf } from '../../../src/node/internals.js'
import { TestMesh } from '../../../src/testing.js'
import { until } from '../../until.js'

t.test('with tiers, a founder waits for a configured peer that it knows but does not hear', async (t) => {
  await using mesh = new TestMesh()
  const start = (host: string, options = {}) =>
    mesh.start(host, { tiersAbove: 3, found: false, listen: { host, port: 7000 }, ...options })
  const peers: string[] = []
  for (const name of ['a', 'b', 'c', 'd']) peers.push((await start(name)).address)
  await mesh.pass(5_000)
  mesh.crash('d')
  await mesh.pass(20_000)
  const founder = await start('founder', { peers, found: true })
  await mesh.pass(20_000)
  t.ok(coreOf(founder).overlay.hasTiers)
  t.same(coreOf(founder).overlay.unheardPeers(), [peers[3]])
  t.equal(founder.raft.view()?.groupId, '', 'that peer may have a group, so no second one is founded')
  await start('d')
  await until(() => founder.raft.view()?.leader, { mesh })
})
