import { once } from 'node:events'
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { folderSaves, type MeshNode, memorySaves, type SaveStore, saveFile } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { FileSlot } from '../../src/save-stores/file-slot.js'
import { saveStoreConformance, TestMesh } from '../../src/testing.js'
import { defineIn } from '../define-in.js'
import { Bag, type Items } from '../saves/carrier.js'

const FIRST = { replaces: null }

/**
 * Compiles only while the type of the state follows from `snapshot`.
 * @public
 */
export function infersState(node: MeshNode): void {
  const game = { inventory: new Bag(), snapshot: () => ({ level: 1 }) }
  const scope = { player: 'steve' }
  void node.saves.open(scope, { ...memorySaves().of('steve'), ...game, apply: (saved) => saved?.level })
  // @ts-expect-error: the state has no such field.
  void node.saves.open(scope, { ...memorySaves().of('steve'), ...game, apply: (saved) => saved?.rank })
}

t.test('memory', async (t) => saveStoreConformance(defineIn(t), memorySaves, { manage: (saves) => saves }))

t.test('a folder', async (t) => {
  const root = t.testdir()
  let count = 0
  const create = () => {
    const folder = join(root, String(++count), 'players')
    return { ...folderSaves(folder), folder, place: JSON.stringify({ folder }) }
  }
  saveStoreConformance(defineIn(t), create, {
    program: new URL('store-process.js', import.meta.url),
    manage: (saves) => saves,
    faults: {
      async restore({ folder }, meanwhile) {
        renameSync(folder, `${folder}.backup`)
        await meanwhile()
        renameSync(`${folder}.backup`, folder)
      },
    },
  })
})

t.test('the suite finds a store that folds case, and one that compares before it swaps', async (t) => {
  const failuresOf = async (create: Parameters<typeof saveStoreConformance>[1]) => {
    const results: Promise<string[]>[] = []
    saveStoreConformance(
      (name, body) =>
        results.push(
          body().then(
            () => [],
            () => [name],
          ),
        ),
      create,
    )
    return (await Promise.all(results)).flat()
  }
  const folding = () => {
    const saves = memorySaves()
    return { of: (id: string) => saves.of(id.toLowerCase()) }
  }
  t.same(await failuresOf(folding), ['ids that differ in any way have saves of their own'])
  const racy = () => {
    const saves = new Map<string, string>()
    const of = (id: string): SaveStore<unknown> => {
      const read = async () => (saves.has(id) ? JSON.parse(saves.get(id)!) : undefined)
      return {
        comparesAndSwaps: true,
        read,
        async write(save, { replaces }) {
          if (((await read())?.mark ?? null) !== replaces) throw new Error('replaced')
          saves.set(id, JSON.stringify(save))
        },
      }
    }
    return { of }
  }
  t.same(await failuresOf(racy), ['exactly one of the writes that replace the same save succeeds'])
})

t.test('bad arguments are refused, and nothing is stored', async (t) => {
  const saves = memorySaves()
  for (const id of ['', 'a\0', '\ud83d', 'a'.repeat(256), 7, undefined])
    t.throws(() => saves.of(id as string), { code: 'INVALID_ARGUMENT' })
  t.throws(() => saves.of('steve', { from: 'steve.json' as never }), /such as saveFile/)
  const { read, write } = saves.of('steve')
  await t.rejects(write({ state: new Map(), mark: 'first' }, FIRST), /a Map/)
  await t.rejects(write({ state: undefined, mark: 'first' }, FIRST), { code: 'INVALID_ARGUMENT' })
  await t.rejects(write({ state: 1, mark: 'first' }, { ...FIRST, signal: AbortSignal.abort() }))
  t.equal(await read(), undefined)
})

t.test('a writer that freezes before its rename neither blocks nor overwrites the next', async (t) => {
  const directory = t.testdir()
  const { signal } = new AbortController()
  const other = new FileSlot(createRealEnvironment(), directory)
  const environment = createRealEnvironment()
  const rename = environment.disk.rename.bind(environment.disk)
  environment.disk.rename = async (from, to) => {
    t.equal(await other.swap(null, { json: '2', mark: 'other' }, signal), true)
    await rename(from, to)
  }
  t.equal(await new FileSlot(environment, directory).swap(null, { json: '1', mark: 'frozen' }, signal), false)
  t.same([await other.read(), readdirSync(directory)], [{ state: 2, mark: 'other' }, ['save.json']])
})

t.test('a damaged file stops a login, and the open session replaces it', async (t) => {
  const folder = t.testdir()
  const { read, write } = folderSaves(folder).of('Steve')
  await write({ state: [1, 2, 3], mark: 'first' }, FIRST)
  // Released saves are found under this name.
  const file = join(folder, 'Steve-6f0773d2624172cd328d2abf33ba7a22', 'save.json')
  const text = readFileSync(file, 'utf8')
  t.equal(text, '{"mark":"first","state":[1,2,3]}\n')
  writeFileSync(file, text.slice(0, -5))
  await t.rejects(read(), { code: 'SAVE_DAMAGED', message: /save\.json/ })
  await t.rejects(write({ state: 0, mark: 'late' }, { replaces: 'earlier' }), { code: 'CONFLICT' })
  await write({ state: 2, mark: 'second' }, { replaces: 'first' })
  writeFileSync(file, '')
  await t.rejects(write({ state: 0, mark: 'new' }, FIRST), { code: 'CONFLICT' })
  await write({ state: 3, mark: 'third' }, { replaces: 'second' })
  t.same(await read(), { state: 3, mark: 'third' })
})

t.test('a folder carries over the files of saveFile, each once', async (t) => {
  const root = t.testdir({ 'outside.json': '{}', players: { 'alex.json': '{"level":3}' } })
  const folder = join(root, 'players')
  const saves = folderSaves(folder)
  for (const [id, name] of Object.entries({ Jörg: 'Jörg.json', 'a b': 'a%20b.json' })) {
    const former = saveFile(join(folder, name))
    await former.write({ state: 1, mark: 'old' })
    t.same(await saves.of(id).read(), { state: 1, mark: 'old' })
    await t.rejects(saves.of(id).write({ state: 0, mark: 'new' }, FIRST), { code: 'CONFLICT' })
    const race = ['a', 'b', 'c'].map((mark) => saves.of(id).write({ state: 2, mark }, { replaces: 'old' }))
    t.equal((await Promise.allSettled(race)).filter(({ status }) => status === 'fulfilled').length, 1)
    t.match(await saves.of(id).read(), { state: 2 })
    t.same(await former.read(), { state: 1, mark: 'moved:old' })
    await t.rejects(memorySaves().of(id, { from: former }).read(), /labelled as moved/)
  }
  t.same(await saves.of('alex').read(), { state: { level: 3 }, mark: null })
  for (const id of ['../outside', 'a%20b']) t.equal(await saves.of(id).read(), undefined, id)
})

t.test('a former store that is read-only causes a warning', async (t) => {
  const from = { read: () => ({ state: 1, mark: null }), write: () => Promise.reject(new Error('read-only')) }
  const store = memorySaves().of('steve', { from })
  const warned = once(process, 'warning')
  await store.write({ state: 2, mark: 'new' }, FIRST)
  t.match((await warned)[0].message, /steve could not be labelled/)
  t.same(await store.read(), { state: 2, mark: 'new' })
})

for (const end of ['is still open', 'has crashed'])
  t.test(`a save whose session ${end} moves to a new store with every item`, async (t) => {
    await using mesh = new TestMesh()
    const logIn = async (node: MeshNode, store: SaveStore<Items>) => {
      const bag = new Bag()
      const apply = (saved?: Items) => Object.assign(bag.items, saved ?? { 'minecraft:diamond': 64 })
      const options = { ...store, inventory: bag, snapshot: () => bag.items, apply }
      return { bag, session: await mesh.passUntil(node.saves.open({ player: 'steve' }, options)) }
    }
    let lobby = await mesh.start('lobby')
    const mine = await mesh.start('mine')
    const from = memorySaves().of('steve')
    const first = await logIn(lobby, from)
    first.session.storage('vault').insert('diamond', 24)
    await mesh.passUntil(first.session.save())
    await mesh.passUntil(first.session.storage('vault').insert('diamond', 30).durable)
    if (end === 'has crashed') {
      mesh.crash('lobby')
      lobby = await mesh.start('lobby')
    }
    const { bag } = await logIn(mine, memorySaves().of('steve', { from }))
    await mesh.pass(2_000)
    t.same(
      [bag.items['minecraft:diamond'], mine.storage('vault').quantity('diamond')],
      end === 'has crashed' ? [40, 24n] : [10, 54n],
    )
    await t.rejects(logIn(lobby, from), { code: 'SAVE_DAMAGED' }, 'the former copy opens no more')
  })
