import { readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { folderSaves, memorySaves, PLAYER_OPTIONS, plainInventory } from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'
import { gameOn, storedItems } from '../desk/game.js'
import { until } from '../until.js'
import { checkEarlierSaves, playerIn } from './earlier-saves.js'

const warningOf = () =>
  new Promise<string>((resolve) => process.once('warning', ({ message }) => resolve(message)))

t.test('a folder keeps earlier saves for their time and number, and deletes them with the save', (t) => {
  const folder = join(t.testdir(), 'players')
  return checkEarlierSaves(t, (options) => folderSaves(folder, options))
})

t.test("a session's saves are kept at the interval and at its logout, by the node's clock", async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('lobby')
  const players = memorySaves({ keepEarlier: { everyMs: 60_000 } })
  const options = { ...players.of('steve'), ...PLAYER_OPTIONS, ...plainInventory({ 'minecraft:coal': 9 }) }
  const session = await mesh.passUntil(node.saves.open({ player: 'steve' }, options))
  for (let move = 0; move < 6; move++) {
    await mesh.pass(25_000)
    session.storage('vault').insert('coal', 1)
  }
  await mesh.pass(1_000)
  session.storage('vault').insert('coal', 1)
  await mesh.passUntil(session.close())
  const coalIn = (stored: unknown) => (stored as { state: Record<string, number> }).state['minecraft:coal']
  t.strictSame(
    (await players.earlier('steve')).map(({ reason, state }) => `${reason} ${coalIn(state)}`),
    ['logout 2', 'play 3', 'play 6'],
  )
  await players.delete('steve')
  t.strictSame(await players.earlier('steve'), [])
})

t.test('a player whose save was lost gets the items back, even after a new first login', async (t) => {
  await using mesh = new TestMesh({ time: 'real' })
  const node = await mesh.start('lobby', { ledger: {} })
  const folder = t.testdir()
  const players = folderSaves(folder, { keepEarlier: {} })
  const { logIn, saves } = gameOn(node, players)
  const copies = async () => (await players.earlier('steve')).map(({ id }) => id)
  await (await logIn('steve', { 'a:coal': 900 })).session.close()
  await until(async () => (await copies()).length, { is: 1 })
  const [to] = await copies()
  for (const name of readdirSync(folder))
    if (name.startsWith('steve')) rmSync(join(folder, name), { recursive: true })
  const { session } = await logIn('steve', { 'a:coal': 5 })
  session.storage('vault').insert('a:coal', 2)
  await session.close()
  await until(async () => (await copies()).some((id) => id !== to), { is: true })
  await node.players.restore('steve', { to: to!, saves, acceptDoubling: true })
  t.strictSame(await storedItems(players, 'steve'), { 'a:coal': 898 })
})

t.test('a copy that fails is a warning, and its save is stored', async (t) => {
  const players = folderSaves(t.testdir({ earlier: 'a file in the way' }), { keepEarlier: {} })
  const warning = warningOf()
  await playerIn(players, 'steve')(5, true)
  t.match(await warning, /save of steve is stored, but no copy/)
  t.match(await players.of('steve').read(), { state: { minute: 5 } })
})

t.test('a damaged copy is named, and hides no other', async (t) => {
  const folder = t.testdir()
  const players = folderSaves(folder, { keepEarlier: {} })
  const steve = playerIn(players, 'steve')
  await steve(1, true)
  await steve(2, true)
  const directory = join(folder, 'earlier', readdirSync(join(folder, 'earlier'))[0]!)
  writeFileSync(join(directory, readdirSync(directory).sort()[0]!), '{"mark":')
  const warning = warningOf()
  t.match(await players.earlier('steve'), [{ state: { minute: 2 } }])
  t.match(await warning, /earlier save \w{12} of steve is damaged/)
})

t.test('a retention that makes no sense is refused', async (t) => {
  for (const keepEarlier of [true, { most: 1 }, { everyMs: 0 }, { forMs: '1w' }, { days: 7 }])
    t.throws(() => memorySaves({ keepEarlier } as never), { message: /^memorySaves: keepEarlier/ })
})
