import t, { type Test } from 'tap'
import { type MeshNode, memorySaves } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { copyDirectory } from '../node/changing-mesh.js'
import { historyMesh } from '../node/history-mesh.js'
import { gameOn, storedItems } from './game.js'

const GOLD = 'a:gold'
const scope = { player: 'steve' }
const STEP_MS = 25_000

/**
 * Steve has saved 100 gold and lost them. He has then taken 30 from the bank on `zone`. `undo` takes that back under a clock
 * that has been set back, and `check` restores him.
 */
async function moved(t: Test, keepers: string[]) {
  const world = await historyMesh(t, keepers, { ledger: {} })
  const { c, mesh } = world
  if (keepers.includes('b')) {
    await mesh.passUntil(world.b.stop())
    await mesh.passUntil((await world.start('b', { ledger: { maxCopiedBytes: 65_536 } })).ready)
  }
  const store = memorySaves({ keepEarlier: { everyMs: 60_000 } })
  const node = await world.zone()
  node.storage('bank').deposit(GOLD, 30)
  const logIn = () => mesh.passUntil(gameOn(c, store).logIn('steve', { [GOLD]: 100 }))
  await mesh.passUntil((await logIn()).session.close())
  await mesh.pass(30_000)
  const to = (await store.earlier('steve'))[0]!.id
  const { items, session } = await logIn()
  delete items[GOLD]
  await mesh.passUntil(session.close())
  const { mark } = node.checkpoints.begin(scope)
  await mesh.passUntil(node.storage('bank').withdraw(GOLD, 30, { scope, mode: 'optimistic' }))
  await mesh.pass(3_000)
  t.equal(c.storage('bank').quantity(GOLD), 0n)
  const undo = async (on: MeshNode) => {
    const { clock } = coreOf(on).environment
    const wallMs = clock.wallMs.bind(clock)
    clock.wallMs = () => wallMs() - STEP_MS
    await mesh.passUntil(on.checkpoints.reconcile({ scope, mark }, 'undo'))
    await mesh.pass(3_000)
    clock.wallMs = wallMs
  }
  const check = async (acceptDoubling = true) => {
    const options = { to, saves: gameOn(c, store).saves, acceptDoubling }
    await mesh.passUntil(c.players.restore('steve', options))
    t.equal(c.storage('bank').quantity(GOLD), 30n)
    t.strictSame(await storedItems(store, 'steve'), { [GOLD]: 100 })
  }
  return { ...world, node, undo, check }
}

t.test('a run whose move is in a directory that was put back, and whose undo is with a keeper', async (t) => {
  const { check, mesh, node, start, undo } = await moved(t, ['a'])
  await mesh.passUntil(copyDirectory(coreOf(node).environment.disk, '/copy'))
  await undo(node)
  await mesh.passUntil(node.stop())
  await start('zone', { role: 'member', dataDir: '/copy' })
  await mesh.pass(20_000)
  await check()
})

t.test('a run whose move and undo are with different keepers', async (t) => {
  const { a, check, mesh, node, retired, start, undo } = await moved(t, ['a', 'b'])
  for (let line = 1; line <= 600; line++) {
    node.storage('shop').deposit(GOLD, line, { by: 'player:alex' })
    if (line % 30 === 0) await mesh.pass(600)
  }
  await mesh.passUntil(a.stop())
  await undo(node)
  await mesh.passUntil(node.stop({ depart: true }))
  await start('a')
  await retired()
  await check(false)
})

t.test('a move that only a keeper has, and whose undo is in the next run', async (t) => {
  const { check, mesh, start, undo } = await moved(t, ['a'])
  mesh.crash('zone')
  await mesh.pass(500)
  const again = await start('zone', { role: 'member', ledger: false })
  const { disk: next } = coreOf(again).environment
  for (const name of await mesh.passUntil(next.list('/data')))
    if (name.startsWith('ledger')) await mesh.passUntil(next.remove(`/data/${name}`))
  mesh.crash('zone')
  const last = await start('zone', { role: 'member' })
  await mesh.passUntil(last.ready)
  await undo(last)
  await check()
})
