// A server that admits nobody tells every kind of load the remedy, and ends those that their game will repeat.

import t, { type Test } from 'tap'
import { RESTORED_ALONE_NAME } from '../../src/node/lifecycle/restored-directory.js'
import { HandoverChannel } from '../../src/saves/handover/handover-channel.js'
import { TestMesh } from '../../src/testing.js'
import { gameOf, type Json } from './virtual-game.js'

const SAVE = { create: () => ({ bag: {} }), inventory: ({ bag }: { bag: Record<string, number> }) => bag }
const GAME = { player: SAVE, chunk: SAVE }
const OF_RESTORE = { code: 'NO_QUORUM', message: /restored without its mesh.*--whole-mesh/ }
const OPEN = { op: 'saves.open', scope: { player: 'bob' }, claimed: true }
const RECALL = {
  op: 'saves.recall',
  holder: { client: 'game', instance: 'first' },
  revision: '1',
  waitedMs: 0,
  takeOverAfterMs: 2_000,
}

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
  async function poll(operation: object, everyMs = 250): Promise<Json> {
    let result = await call(operation)
    for (let ms = 0; ms < 60_000 && (result.pending || result.claimInMs > 0); ms += everyMs) {
      await mesh.pass(everyMs)
      result = await call(operation)
    }
    return result
  }
  return { call, mark, mesh, poll, zone }
}

t.test('after a restore, the logins of the game API end with the remedy', async (t) => {
  const { call, mark, mesh, poll } = await alone(t, 'restored')
  t.match(await poll(OPEN), { error: OF_RESTORE })
  t.match(await poll(OPEN, 20_000), { error: OF_RESTORE }, 'however slowly the game asks')
  t.match(await poll({ ...RECALL, session: mark }), { error: OF_RESTORE })

  t.match(await call(OPEN), { pending: true }, 'the next login has a timeout of its own')
  mesh.heal()
  t.match(await poll(OPEN), { mark: /^save\d:/ })
})

t.test('chunks and the players of an engine get the remedy, and open once the mesh is there', async (t) => {
  const { call, mesh, poll } = await alone(t, 'restored')
  const loads = [
    { ...OPEN, claimed: false },
    { ...OPEN, scope: { world: 'chest' }, claimed: false },
    { ...OPEN, scope: { world: '0,0' } },
  ]
  for (const load of loads) t.same(await call(load), { pending: true })
  await mesh.pass(30_000)
  for (const load of [...loads, ...loads])
    t.match(await call(load), { pending: true, problem: OF_RESTORE.message })
  mesh.heal()
  for (const load of loads) t.match(await poll(load), { mark: /^save\d:/ })
})

t.test('a server that admits nobody leaves the holder alone, and counts no silence', async (t) => {
  const { call, mark, mesh, zone } = await alone(t, 'restored')
  const asked = t.capture(HandoverChannel.prototype, 'ask', HandoverChannel.prototype.ask)
  const recall = { ...RECALL, session: mark, timeoutMs: 60_000, takeOverSilentAfterMs: 20_000 }
  await call(recall)
  await mesh.pass(30_000)
  t.ok((await call({ ...recall, waitedMs: 30_000 })).claimInMs > 0)
  t.same(asked(), [])

  mesh.heal()
  await mesh.passUntil(zone.logIn('ann'))
  t.ok((await call({ ...recall, waitedMs: 40_000 })).claimInMs > 0, 'the silence begins with the question')
  t.ok(asked().some(({ args: [request] }) => request.holder !== undefined))
})

t.test('after a restore, the loads in the process of the node end with the remedy', async (t) => {
  const { mesh, zone } = await alone(t, 'restored')
  await t.rejects(mesh.passUntil(zone.logIn('ann')), OF_RESTORE)
  await t.rejects(mesh.passUntil(zone.loadChunk('0,0')), OF_RESTORE)
  await t.rejects(mesh.passUntil(zone.logIn('ann', { ifOffline: true })), OF_RESTORE)
})

t.test('a new server that never meets its mesh fails the operation, and not the request', async (t) => {
  const { poll } = await alone(t, 'empty')
  t.match(await poll(OPEN), { error: { code: 'NO_QUORUM', message: /new data directory/ } })
  t.match(await poll({ ...OPEN, claimed: false }, 20_000), { pending: true, problem: /new data directory/ })
})
