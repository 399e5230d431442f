import t from 'tap'
import type { Disk } from '../../../src/base/ports/environment.js'
import { writeTextFile } from '../../../src/base/util/text-file.js'
import { BINDING_PREFIX, RETIREMENT_PREFIX } from '../../../src/consensus/kv/group-keys.js'
import { DEPARTED_NAMES } from '../../../src/mesh/membership/departed-names.js'
import { coreOf } from '../../../src/node/internals.js'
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

t.test('the entry of a retired name keeps an old backup from doubling its items', async (t) => {
  const quantityAfterRestore = async (entries: 'kept' | 'deleted') => {
    const mesh = new LoggedMesh(t)
    const options = { formerGraceMs: 1_000 }
    const a = await mesh.start('a', { ...options, found: 'without-asking' })
    const b = await mesh.start('b', options)
    // The marks of the second fold take the place of those of the first.
    for (const serverId of ['match-1', 'match-2']) {
      const match = await mesh.start(serverId, IN_MEMORY)
      await mesh.passUntil(match.ready)
      match.storage(serverId).deposit('minecraft:diamond', 10)
      await mesh.passUntil(match.stop())
      await mesh.pass(5_000)
      if (serverId === 'match-1') await mesh.passUntil(backUp(coreOf(b).environment.disk))
      await mesh.passUntil(a.members.retire([serverId]))
      await mesh.pass(30_000)
    }
    if (entries === 'deleted') {
      const success = [{ kind: 'delete-prefix', prefix: RETIREMENT_PREFIX } as const]
      await mesh.passUntil(coreOf(a).strong.transact({ success }))
      coreOf(a).durableState.partitions.gone.retired.clear()
    }
    mesh.crash('b')
    await mesh.start('b', { ...options, dataDir: '/backup' })
    await mesh.pass(30_000)
    return a.storage('match-1').quantity('minecraft:diamond')
  }
  t.equal(await quantityAfterRestore('kept'), 10n)
  t.equal(await quantityAfterRestore('deleted'), 20n, 'this is why retired names are kept')
})

async function backUp(disk: Disk): Promise<void> {
  await disk.makeDirectory('/backup')
  for (const name of await disk.list('/data')) {
    const file = await disk.openRead(`/data/${name}`)
    await writeTextFile(disk, { directory: '/backup', name }, await file.read(0, file.size))
    await file.close()
  }
}
