import t from 'tap'
import { DEPARTED_NAMES } from '../../../src/mesh/membership/departed-names.js'
import { coreOf } from '../../../src/node/internals.js'
import { BINDING_PREFIX } from '../../../src/structure/kv/group-keys.js'
import { IN_MEMORY, LoggedMesh } from '../trust/mesh.js'

t.test('memory-only servers that have stopped are retired without an operator, and may return', async (t) => {
  const mesh = new LoggedMesh(t)
  const a = await mesh.start('a', { found: 'without-asking', formerGraceMs: 1_000 })
  const live = async (serverId: string) => {
    const node = await mesh.start(serverId, { ...IN_MEMORY, keyFile: '/server.key' })
    await mesh.passUntil(node.ready)
    await mesh.pass(2_000)
    node.storage('vault').deposit('minecraft:dirt', 1)
    await mesh.passUntil(node.stop())
  }
  const replicas = () => Object.keys(a.status().partitions[0]!.versionVector).length
  for (let match = 0; match < 40; match++) await live(`match-${match}`)
  await mesh.pass(DEPARTED_NAMES.graceMs / 2)
  t.equal(replicas(), 41)
  t.equal(coreOf(a).strong.list(BINDING_PREFIX).length, 41)
  await mesh.pass(DEPARTED_NAMES.graceMs)
  t.equal(replicas(), 1)
  const { strong } = coreOf(a)
  t.ok(strong.status()!.raft.snapshotIndex > 0, 'a new member need not replay all those joins')
  t.same(
    strong.list(BINDING_PREFIX).map(({ key }) => key),
    [`${BINDING_PREFIX}a`],
    'their names are bound no more',
  )
  await live('match-0')
  t.equal(a.storage('vault').withdrawNow('minecraft:dirt', 41).kind, 'backed')
})
