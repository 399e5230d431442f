import assert from 'node:assert/strict'
import type { SaveStore } from '../saves/save-options.js'
import type { DefineTest } from './define-test.js'
import { checkFaults, type SaveStoreFaults } from './save-store-faults.js'
import { raceProcesses } from './save-store-processes.js'

/** An empty place for saves, such as a new table, for one test. */
export interface SaveStoresUnderTest {
  /** Returns the store of one save, as a server would that has just started. */
  readonly of: (id: string) => SaveStore<unknown>
  /** Tells the `program` where these saves are. It is sent as a message, so it may contain a password. */
  readonly place?: string
  /** Removes what the test has made. */
  readonly close?: () => unknown
}

/** The options of `saveStoreConformance`. */
export interface SaveStoreConformanceOptions<Place = SaveStoresUnderTest> {
  /** A module that calls `saveStoreProcess`. With it, the suite also lets processes race, and kills some. */
  readonly program?: string | URL
  /** With these, the suite also checks that the store recovers from them. */
  readonly faults?: SaveStoreFaults<Place>
  /** Returns the `list` and `delete` of a place. With it, the suite also checks those. */
  readonly manage?: (place: Place) => {
    /** As `ManagedSaveStores.list`. */
    list(): AsyncIterable<string>
    /** As `ManagedSaveStores.delete`. */
    delete(id: string): Promise<boolean>
  }
}

const IDS = [
  ...[
    'steve',
    'Steve',
    'steve ',
    ' steve',
    'steve.',
    'st\u00e9ve',
    'ste\u0301ve',
    'strasse',
    'straße',
    '😀',
    '😁',
  ],
  ...['1', '01', '..', 'a/b', 'a\\b', 'a%2Fb', 'a_b', 'a\nb', 'NUL', '__proto__', `'"\`?$1:id`],
  ...['a', 'b'].map((last) => '界'.repeat(254) + last),
]
const STATES = [
  ...[null, false, 0, '', [], '{"json":"in a string"}'],
  { state: 1, mark: 'of the game' },
  {
    'NUL \0': 'a\0b',
    emoji: '👩‍🌾',
    halves: ['\ud83d', '\ude00'],
    marks: '\'"\\ \\u0000 ? :id $1 \r\n\u2028\ufeff',
  },
  { numbers: [Number.MAX_SAFE_INTEGER, 0.1, 1e300, -5e-324] },
]
const RACERS = 8

/**
 * The conformance suite of a `SaveStore` that compares and swaps, as far as one can check it without a loss of power.
 * It defines one test for each rule.
 *
 * @param test defines a test: `test` of node:test or vitest, `it` of mocha
 * @param create makes the place for one test; the test closes it
 */
export function saveStoreConformance<Place extends SaveStoresUnderTest>(
  test: DefineTest,
  create: () => Place | Promise<Place>,
  { faults = {}, manage, program }: SaveStoreConformanceOptions<NoInfer<Place>> = {},
): void {
  const check = (name: string, body: (saves: Saves<Place>) => Promise<void>) =>
    test(name, async () => {
      const stores = await create()
      try {
        await body(new Saves(stores))
      } finally {
        await stores.close?.()
      }
    })

  check('a write takes effect only if it names the stored mark', async (saves) => {
    assert.equal(saves.stores.of('steve').comparesAndSwaps, true)
    await assert.rejects(saves.write('steve', 0, 'first', 'missing'), 'there is no save to replace')
    assert.equal(await saves.read('steve'), undefined)
    await saves.write('steve', 1, 'first', null)
    await saves.write('steve', 2, 'second', 'first')
    for (const replaces of [null, '', 'first', 'Second', 'second ', 'sécond'])
      await assert.rejects(
        saves.write('steve', 3, 'third', replaces),
        `replaces: ${JSON.stringify(replaces)}`,
      )
    assert.deepEqual(await saves.read('steve'), { state: 2, mark: 'second' })
  })

  check('a read sees the latest write of another server', async (saves) => {
    const reader = saves.stores.of('steve')
    assert.equal(await reader.read(saves.context), undefined)
    await saves.write('steve', 1, 'first', null)
    assert.equal((await reader.read(saves.context))?.mark, 'first')
    await saves.write('steve', 2, 'second', 'first')
    assert.equal((await reader.read(saves.context))?.mark, 'second')
  })

  check('ids that differ in any way have saves of their own', async (saves) => {
    for (const id of IDS) await saves.write(id, id, id, null)
    for (const id of IDS) assert.deepEqual(await saves.read(id), { state: id, mark: id })
  })

  check('any JSON and the longest mark come back unchanged', async (saves) => {
    const mark = '界'.repeat(280)
    for (const [index, state] of STATES.entries()) {
      await saves.write(`save ${index}`, state, mark, null)
      assert.deepEqual(await saves.read(`save ${index}`), { state, mark })
    }
  })

  check('a save of 3 MB comes back whole, and a small one replaces it', async (saves) => {
    const state = 'a page in a very long book ✨'.repeat(100_000)
    await saves.write('steve', state, 'large', null)
    assert.ok((await saves.read('steve'))?.state === state, 'the large state has changed')
    await saves.write('steve', 1, 'small', 'large')
    assert.deepEqual(await saves.read('steve'), { state: 1, mark: 'small' })
  })

  check('the stored state shares no object with the game', async (saves) => {
    const written = ['diamond']
    await saves.write('steve', written, 'first', null)
    written.push('coal')
    const loaded = (await saves.read('steve'))?.state as string[]
    loaded.push('dirt')
    assert.deepEqual((await saves.read('steve'))?.state, ['diamond'])
  })

  check('servers that use a new place at the same instant all succeed', async (saves) => {
    const ids = Array.from({ length: RACERS }, (_, racer) => `player ${racer}`)
    await Promise.all(ids.map((id) => saves.write(id, id, 'first', null)))
    for (const id of ids) assert.deepEqual(await saves.read(id), { state: id, mark: 'first' })
  })

  check('exactly one of the writes that replace the same save succeeds', async (saves) => {
    let replaces: string | null = null
    for (let round = 0; round < 10; round++) {
      const marks = Array.from({ length: RACERS }, (_, racer) => `${round}:${racer}`)
      const results = await Promise.allSettled(
        marks.map((mark) => saves.write('steve', mark, mark, replaces)),
      )
      const winners = marks.filter((_, racer) => results[racer]!.status === 'fulfilled')
      assert.equal(winners.length, 1, `the winners are [${winners}]`)
      replaces = winners[0]!
      assert.deepEqual(await saves.read('steve'), { state: replaces, mark: replaces })
    }
  })

  checkFaults<Place>((name, body) => check(name, ({ stores }) => body(stores)), faults)

  if (manage)
    check(
      'every id is listed until its save is deleted, and can then have a first save again',
      async (saves) => {
        const managed = manage(saves.stores)
        const listed = async () => {
          const ids = []
          for await (const id of managed.list()) ids.push(id)
          return ids.sort()
        }
        assert.deepEqual(await listed(), [])
        for (const id of IDS) await saves.write(id, id, 'first', null)
        assert.deepEqual(await listed(), [...IDS].sort())
        const [kept, ...deleted] = IDS
        for (const id of deleted) assert.equal(await managed.delete(id), true)
        assert.deepEqual(await listed(), [kept])
        for (const id of deleted) {
          assert.equal(await managed.delete(id), false)
          await assert.rejects(saves.write(id, 1, 'late', 'first'))
          assert.equal(await saves.read(id), undefined)
          await saves.write(id, 2, 'again', null)
        }
      },
    )

  if (program)
    check('racing processes lose no write, and a killed one holds up no other', ({ stores }) =>
      raceProcesses(program, stores.place ?? '', stores.of),
    )
}

/** Makes each call through a new store, as if it came from another server. */
class Saves<Place extends SaveStoresUnderTest> {
  readonly context = { signal: new AbortController().signal }

  constructor(readonly stores: Place) {}

  async read(id: string): Promise<{ state: unknown; mark: string | null } | undefined> {
    const save = await this.stores.of(id).read(this.context)
    return save && { state: save.state, mark: save.mark }
  }

  async write(id: string, state: unknown, mark: string, replaces: string | null): Promise<void> {
    await this.stores.of(id).write({ state, mark }, { ...this.context, replaces })
  }
}
