import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { MeshNode, MeshNodeOptions } from '../../src/index.js'
import { silo } from '../cli/harness.js'
import { serve } from '../cli/served.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { until } from '../until.js'

/** `game` has deposited 16 diamonds, and has withdrawn 6 after its backup. Its restore goes to another directory, as on a new machine. */
async function backedUp(t: Test) {
  const mesh = new LoopbackMesh(t)
  const { game, hub } = await mesh.linked({ hub: { found: true, raft: RAFT }, game: { role: 'member' } })
  const [backup, dataDir] = [join(mesh.directory, 'backup'), join(mesh.directory, 'restored')]
  await game.storage('vault').deposit('diamond', 16).durable
  t.match(await (await serve(game)).run(['backup', 'create', backup]), { exitCode: 0 })
  await game.storage('vault').withdraw('diamond', 6, { mode: 'backed' })
  await game.flush('STRONG', { timeoutMs: 60_000 })
  return {
    game,
    hub,
    restore: (...words: string[]) => silo(['backup', 'restore', backup, '-d', dataDir, ...words]),
    start: (more: Partial<MeshNodeOptions> = {}) =>
      mesh.start('game', { dataDir, peers: [hub.address], role: 'member', confirmMoves: true, ...more }),
  }
}

const takeAll = async (node: MeshNode) =>
  until(async () => (await node.storage('vault').take('diamond', 99)).amount)

t.test('a server whose original is gone for good gets its items back with no further step', async (t) => {
  const { game, restore, start } = await backedUp(t)
  t.match(await restore('--yes'), { exitCode: 77, stderr: /game still runs/ })
  await game.stop()
  const { exitCode, stderr } = await restore('--yes')
  t.strictSame([exitCode, stderr.includes('reclaim')], [0, false])
  const restored = await start()
  await until(() => restored.status().replica !== game.status().replica && !restored.status().numberingHeld)
  t.equal(await takeAll(restored), 10n)
})

t.test('without an answer the items stay with the original, unless onlyCopy is set', async (t) => {
  const { game, restore, start } = await backedUp(t)
  await game.stop()
  t.match(await restore(), { exitCode: 0, stderr: /silo-mesh reclaim/ })
  const copy = await start()
  await until(() => copy.status().writtenElsewhere.length, { is: 1 })
  await copy.stop()
  t.equal(await takeAll(await start({ onlyCopy: true })), 10n)
})

t.test('a backup from before the retirement of its server adds no items', async (t) => {
  const { game, hub, restore, start } = await backedUp(t)
  await game.stop()
  await hub.members.retire(['game'], { timeoutMs: 60_000 })
  t.equal(await takeAll(hub), 10n)
  t.match(await restore('--yes'), { exitCode: 0 })
  const refused = await start()
  await t.rejects(refused.ready, { code: 'SERVER_RETIRED' })
  t.equal(refused.storage('vault').takeable('diamond'), 0n)
  await refused.stop()
  const again = await start()
  await again.ready
  await until(() => again.storage('vault').quantity('diamond'), { is: 0n })
})
