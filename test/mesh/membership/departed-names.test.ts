import t from 'tap'
import { DEPARTED_NAMES } from '../../../src/mesh/membership/departed-names.js'
import { IN_MEMORY, LoggedMesh } from '../trust/mesh.js'

t.test('memory-only servers that have stopped are retired without an operator, and may return', async (t) => {
  const mesh = new LoggedMesh(t)
  const a = await mesh.start('a', { found: 'without-asking', formerGraceMs: 1_000 })
  const live = async (serverId: string) => {
    const node = await mesh.start(serverId, IN_MEMORY)
    await mesh.passUntil(node.ready)
    node.storage('vault').deposit('minecraft:dirt', 1)
    await mesh.passUntil(node.stop())
  }
  const replicas = () => Object.keys(a.status().partitions[0]!.versionVector).length
  for (let match = 0; match < 40; match++) await live(`match-${match}`)
  await mesh.pass(DEPARTED_NAMES.graceMs / 2)
  t.equal(replicas(), 41)
  await mesh.pass(DEPARTED_NAMES.graceMs)
  t.equal(replicas(), 1)
  await live('match-0')
  t.equal(a.storage('vault').withdrawNow('minecraft:dirt', 41).kind, 'backed')
})
