import type { Test } from 'tap'
import type { SaveStores, SwappingStore } from '../../src/index.js'
import { jointSaveOf } from '../../src/saves/groups/joint-store.js'
import { nonEmpty } from '../non-empty.js'

const { signal } = new AbortController()

/** Replaces the mark 'old' by 'new' in all the saves, and gives each its index and the text as its state. */
export function cut(saves: readonly SwappingStore[], text = '') {
  const places = saves.map(({ write }) => jointSaveOf(write)!)
  if (places.some(({ store }) => store !== places[0]!.store)) throw new Error('the stores differ')
  const swaps = places.map(({ address }, index) => ({
    address,
    expected: 'old',
    mark: 'new',
    json: JSON.stringify([index, text]),
  }))
  return places[0]!.store.swapAll(swaps, signal)
}

export async function withOldSaves(saves: SwappingStore[]) {
  for (const save of saves) await save.write({ state: 0, mark: 'old' }, { replaces: null })
  return saves
}

export const marksOf = (saves: readonly SwappingStore[]) =>
  Promise.all(saves.map(async (save) => (await save.read())?.mark))

let serial = 0

/** One chunk, and players, the first of whom has the same id. */
export function freshSaves(chunks: SaveStores, players: SaveStores, count: number) {
  const id = (index: number) => `${serial} "é界\\,{${index}}`
  serial += 1
  return withOldSaves([
    chunks.of(id(0)),
    ...Array.from({ length: count - 1 }, (_, index) => players.of(id(index))),
  ])
}

/** What every store that commits several saves together has to do. */
export async function checkCuts(t: Test, chunks: SaveStores, players: SaveStores, races = 30) {
  const [bystander] = await freshSaves(chunks, players, 1)
  for (const [count, text] of [
    [2, 'é😀\0"\\'.repeat(20_000)],
    [130, 'small'],
  ] as const) {
    const saves = await freshSaves(chunks, players, count)
    t.same([await cut(saves, text), await cut(saves, text)], [true, true], `${count} saves, and a repetition`)
    const found = await Promise.all(saves.map((save) => save.read()))
    t.ok(
      nonEmpty(found).every(
        (save, index) => save?.mark === 'new' && JSON.stringify(save.state) === JSON.stringify([index, text]),
      ),
    )
  }
  const wrong: unknown[] = []
  for (let race = 0; race < races; race++) {
    const saves = await freshSaves(chunks, players, 3)
    const victim = race % 3
    const claim = async () => {
      for (let delay = race % 7; delay > 0; delay--) await bystander!.read()
      return saves[victim]!.write({ state: 0, mark: 'claimed' }, { replaces: 'old' }).then(
        () => true,
        () => false,
      )
    }
    const claiming = claim()
    if (race < 3) await claiming
    const [isClaimed, ...cuts] = await Promise.all([claiming, cut(saves), cut(saves)])
    const marks = await marksOf(saves)
    const expected = isClaimed ? ['old', 'old', 'old'].with(victim, 'claimed') : ['new', 'new', 'new']
    if (cuts.includes(isClaimed) || String(marks) !== String(expected))
      wrong.push({ race, isClaimed, cuts, marks })
  }
  t.same(wrong, [], 'of a login and two copies of a cut, either the login wins or the whole cut')
  t.same(await bystander!.read(), { state: 0, mark: 'old' })
}
