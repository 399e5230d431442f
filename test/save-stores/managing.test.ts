import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import {
  folderSaves,
  type ManagedSaveStores,
  type MeshNode,
  memorySaves,
  type SaveStore,
  saveFile,
} from '../../src/index.js'
import { TestMesh } from '../../src/testing.js'
import { Bag, type Items } from '../saves/carrier.js'

const FIRST = { replaces: null }
const DIAMOND = 'minecraft:diamond'

async function idsOf(saves: ManagedSaveStores): Promise<string[]> {
  const ids = []
  for await (const id of saves.list()) ids.push(id)
  return ids.sort()
}

async function logIn(mesh: TestMesh, node: MeshNode, store: SaveStore<Items>, player = 'steve') {
  const bag = new Bag()
  const apply = (saved?: Items) => Object.assign(bag.items, saved ?? { [DIAMOND]: 64 })
  const options = { ...store, inventory: bag, snapshot: () => bag.items, apply, takeOverAfterMs: 2_000 }
  const session = await mesh.passUntil(node.saves.open({ player }, options))
  return { bag, session }
}

t.test('a save moves to another store and back, as often as its owner likes', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby')
  let [here, there] = [memorySaves(), memorySaves()]
  for (const left of [63, 62, 61, 60]) {
    const { bag, session } = await logIn(mesh, lobby, there.of('steve', { from: here.of('steve') }))
    session.storage('vault').insert('diamond', 1)
    await mesh.passUntil(session.close())
    t.strictSame([bag.items[DIAMOND], await idsOf(here), await idsOf(there)], [left, [], ['steve']])
    ;[here, there] = [there, here]
  }
  await t.rejects(logIn(mesh, lobby, there.of('steve')), { code: 'SAVE_DAMAGED' })
})

t.test('a save that has moved on is not replaced by an older copy that was never labelled', async (t) => {
  const from = { read: () => ({ state: 'ancient', mark: 'old' }), write: () => undefined }
  const [second, third] = [memorySaves().of('steve', { from }), memorySaves()]
  await second.write({ state: 2, mark: 'second' }, { replaces: 'old' })
  await third.of('steve', { from: second }).write({ state: 3, mark: 'third' }, { replaces: 'second' })
  t.strictSame(await second.read(), { state: 2, mark: 'moved:second' })
  await t.rejects(second.write({ state: 0, mark: 'new' }, { replaces: 'old' }), { code: 'CONFLICT' })
})

t.test(
  'a save is deleted only when it is closed and reconciled, and its player then starts anew',
  async (t) => {
    await using mesh = new TestMesh()
    const players = memorySaves()
    const hub = await mesh.start('hub')
    const first = await logIn(mesh, await mesh.start('game'), players.of('steve'))
    first.session.storage('vault').insert('diamond', 10)
    await t.rejects(players.delete('steve'), { code: 'SAVE_IN_USE', serverId: 'game' })
    await mesh.pass(2_000)
    mesh.crash('game')
    await t.rejects(players.delete('steve'), { code: 'SAVE_IN_USE' })
    await mesh.passUntil((await logIn(mesh, hub, players.of('steve'))).session.close())
    await t.rejects(players.delete('steve'), {
      code: 'CONFLICT',
      message: /server game has yet to reconcile/,
    })
    const game = await mesh.start('game')
    await mesh.passUntil((await logIn(mesh, game, players.of('steve'))).session.close())
    t.equal(await players.delete('steve'), true)
    const { bag } = await logIn(mesh, game, players.of('steve'))
    t.strictSame([bag.items[DIAMOND], game.storage('vault').quantity('diamond')], [64, 10n])
  },
)

t.test('a deletion that races with a write removes nothing that it has not checked', async (t) => {
  await using mesh = new TestMesh()
  const [elsewhere, players] = [memorySaves().of('steve'), memorySaves()]
  await logIn(mesh, await mesh.start('lobby'), elsewhere)
  const open = (await elsewhere.read<unknown>())!
  await players.of('steve').write({ state: 1, mark: 'closed' }, FIRST)
  const deleting = players.delete('steve')
  await players.of('steve').write({ state: open.state, mark: open.mark! }, { replaces: 'closed' })
  await t.rejects(deleting, { code: 'SAVE_IN_USE' })
})

t.test('a folder lists and deletes the files of saveFile, before and after their move', async (t) => {
  const folder = t.testdir({
    'alex.json': '{"level":3}',
    'a%20b.json': '{"level":4}',
    'Jörg.json': '{"level":5}',
    'notes.txt': '',
  })
  const players = folderSaves(folder)
  await players.of('a b').write({ state: { level: 6 }, mark: 'first' }, FIRST)
  t.strictSame(await idsOf(players), ['Jörg', 'a b', 'alex'])
  for (const id of await idsOf(players)) {
    t.strictSame([await players.delete(id), await players.delete(id)], [true, false])
    t.equal(await players.of(id).read(), undefined)
  }
  t.strictSame(await idsOf(players), [])
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }))
    if (name.endsWith('.json')) t.notMatch(readFileSync(join(folder, name), 'utf8'), /level/)
  await players.of('alex').write({ state: 1, mark: 'first' }, FIRST)
  t.strictSame(await idsOf(players), ['alex'])
})

t.test('a carried save that was removed by hand is deleted with its former copy', async (t) => {
  const root = t.testdir({ 'steve.json': '{"level":3}' })
  const [folder, from] = [join(root, 'players'), saveFile(join(root, 'steve.json'))]
  const players = folderSaves(folder)
  await players.of('steve', { from }).write({ state: 1, mark: 'first' }, FIRST)
  rmSync(join(folder, readdirSync(folder)[0]!), { recursive: true })
  await t.rejects(players.of('steve', { from }).read(), { code: 'SAVE_DAMAGED', message: /delete\(id/ })
  t.equal(await players.delete('steve', { from }), true)
  t.equal(await players.of('steve', { from }).read(), undefined)
})

t.test('a released file, which does not name its id, is listed by the scope in its mark', async (t) => {
  await using mesh = new TestMesh()
  const memory = memorySaves().of('Jörg')
  await logIn(mesh, await mesh.start('lobby'), memory, 'Jörg')
  const folder = t.testdir()
  await folderSaves(folder).of('Jörg').write({ state: 1, mark: 'first' }, FIRST)
  const file = join(folder, readdirSync(folder)[0]!, 'save.json')
  t.equal(readFileSync(file, 'utf8'), '{"mark":"first","id":"Jörg","state":1}\n')
  writeFileSync(file, JSON.stringify({ mark: (await memory.read<unknown>())!.mark, state: 1 }))
  t.strictSame(await idsOf(folderSaves(folder)), ['Jörg'])
})

t.test('a search of all saves learns of a damaged one whose id is lost', async (t) => {
  const folder = t.testdir()
  await folderSaves(folder).of('1,1').write({ state: 1, mark: 'first' }, FIRST)
  const name = readdirSync(folder)[0]!
  writeFileSync(join(folder, name, 'save.json'), 'garbled')
  const read = []
  for await (const each of folderSaves(folder).readAll()) read.push(each)
  t.strictSame(read, [{ id: name, isIdLost: true, save: undefined }])
  t.strictSame(await idsOf(folderSaves(folder)), [])
})

t.test('create: false leaves a missing folder missing', async (t) => {
  const folder = join(t.testdir(), 'players')
  const steve = folderSaves(folder, { create: false }).of('steve')
  await t.rejects(steve.read(), /create: false/)
  await t.rejects(steve.write({ state: 1, mark: 'first' }, FIRST), /create: false/)
  t.equal(existsSync(folder), false)
  t.throws(() => folderSaves(folder, { create: 'no' as never }), /create must be true or false/)
})
