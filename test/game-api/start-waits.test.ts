// A server that admits nobody ends every kind of load with the remedy.

import t, { type Test } from 'tap'
import { RESTORED_ALONE_NAME } from '../../src/node/lifecycle/restored-directory.js'
import { TestMesh } from '../../src/testing.js'
import { gameOf, type Json } from './virtual-game.js'

const SAVE = { create: () => ({ bag: {} }), inventory: ({ bag }: { bag: Record<string, number> }) => bag }
const GAME = { player: SAVE, chunk: SAVE }
const OF_RESTORE = { code: 'NO_QUORUM', message: /restored without its mesh.*--whole-mesh/ }
const OPEN = { op: 'saves.open', scope: { player: 'bob' } }

/** The server `zone` starts again while it is cut off from its only peer. */
async function alone(t: Test, how: 'restored' | 'empty') {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const hub = await mesh.start('hub', { kind: 'keeper' })
  const before = await mesh.startServer('zone', GAME)
  await mesh.pass(3_000)
  await mesh.passUntil(before.logIn('ann').then(({ session }) => session.close()))
  const { mark } = await gameOf(mesh, hub).call({ ...OPEN, scope: { player: 'eve' }, claimed: true })
  mesh.crash('zone')
  mesh.cut('zone', 'hub')
  const disk = mesh.diskOf('zone')
  disk.restore(new Map([...disk.image(), [`/data/${RESTORED_ALONE_NAME}`, Buffer.alloc(0)]]))
  const zone = await mesh.startServer('zone', { ...GAME, ...(how === 'empty' && { dataDir: '/new' }) })
  const { call } = gameOf(mesh, zone.node)

  /** Repeats an operation as a client does, until the answer is final or a minute is over. */
  async function poll(operation: object): Promise<Json> {
    let result = await call(operation)
    for (let round = 0; round < 240 && (result.pending || result.claimInMs > 0); round++) {
      await mesh.pass(250)
      result = await call(operation)
    }
    return result
  }
  return { call, mark, mesh, poll, zone }
}

t.test('after a restore, the loads of the game API end with the remedy', async (t) => {
  const { call, mark, mesh, poll } = await alone(t, 'restored')
  t.match(await poll(OPEN), { error: OF_RESTORE })
  t.match(await poll({ ...OPEN, scope: { world: '0,0' }, claimed: true }), { error: OF_RESTORE })
  const holder = { client: 'game', instance: 'first' }
  const limits = { waitedMs: 0, takeOverAfterMs: 2_000, takeOverSilentAfterMs: 60_000 }
  const recall = { op: 'saves.recall', session: mark, holder, revision: '1', ...limits }
  t.match(await poll(recall), { error: OF_RESTORE })

  t.match(await call(OPEN), { pending: true }, 'the next login has a timeout of its own')
  await mesh.pass(30_000)
  t.match(await call(OPEN), { pending: true }, 'and so has the one after an abandoned login')
  mesh.heal()
  t.match(await poll(OPEN), { mark: /^save2:/ })
})

t.test('after a restore, so do logins, chunks and the edits of offline players', async (t) => {
  const { mesh, zone } = await alone(t, 'restored')
  await t.rejects(mesh.passUntil(zone.logIn('ann')), OF_RESTORE)
  await t.rejects(mesh.passUntil(zone.loadChunk('0,0')), OF_RESTORE)
  await t.rejects(mesh.passUntil(zone.logIn('ann', { ifOffline: true })), OF_RESTORE)
})

t.test('a new server that never meets its mesh fails the operation, and not the request', async (t) => {
  const { poll } = await alone(t, 'empty')
  t.match(await poll(OPEN), { error: { code: 'NO_QUORUM', message: /new data directory/ } })
})
