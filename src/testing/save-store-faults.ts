import assert from 'node:assert/strict'
import { holdsWithin, pause } from '../base/util/deadline.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import type { SaveStore } from '../saves/save-options.js'

/** More calls than a pool has connections by default. */
const PLAYERS = Array.from({ length: 12 }, (_, index) => `player ${index}`)
/** After so long, the suite gives up a call that cannot be answered. */
const GIVE_UP_MS = 1_200
/** A call that should succeed gets far more time, so that a busy machine fails no test. */
const PATIENCE_MS = 30_000

/**
 * Ways to disturb the place that `create` has returned. Each one adds tests to `saveStoreConformance`. The `of` of that
 * place must then keep using one pool and one store, as a running game does.
 */
export interface SaveStoreFaults<Place> {
  /**
   * Makes all open connections silent for good, and also those that are opened until the returned function is called.
   * Neither end may learn of it.
   */
  readonly silence?: (place: Place) => () => void
  /**
   * Holds back what is sent on the open connections, and lets new ones pass. The returned function delivers it all, even
   * if the sender has hung up, and resolves when the database has dealt with it.
   */
  readonly delay?: (place: Place) => () => Promise<void>
  /** Copies the saves, awaits `meanwhile`, and then makes the open connections lead to that copy, which is read-only. */
  readonly failOver?: (place: Place, meanwhile: () => Promise<void>) => Promise<void>
  /** Restores the saves from a fresh backup, and awaits `meanwhile` in each phase in which they are missing. */
  readonly restore?: (place: Place, meanwhile: () => Promise<void>) => Promise<void>
  /**
   * Locks the saves against writes, as a dump or a migration does, until `meanwhile` has settled. It passes a function
   * that asks the database how many statements wait for that lock.
   */
  readonly lock?: (
    place: Place,
    meanwhile: (waiting: () => Promise<number>) => Promise<void>,
  ) => Promise<void>
}

type Stores = { readonly of: (id: string) => SaveStore<unknown> }

export function checkFaults<Place extends Stores>(
  check: (name: string, body: (place: Place) => Promise<void>) => unknown,
  { delay, failOver, lock, restore, silence }: SaveStoreFaults<Place>,
): void {
  if (silence) {
    check('after one call is given up, no idle connection that is silent fails another', async (place) => {
      await fillPool(place)
      silence(place)()
      await read(place, 'steve', GIVE_UP_MS).catch(() => undefined)
      await requireAllSaved(place)
    })

    check('calls that are given up leave no silent connection, and no attempt to connect', async (place) => {
      await fillPool(place)
      const acceptConnections = silence(place)
      // The first round meets the open connections, and the second one those that cannot be opened.
      for (let round = 0; round < 2; round++)
        await Promise.all(PLAYERS.map((id) => assert.rejects(write(place, id, 'lost', 'first', GIVE_UP_MS))))
      acceptConnections()
      await requireAllSaved(place)
    })
  }

  // Each has a place of its own, because a store that shares its statements may have only one connection open.
  if (delay)
    for (const [what, id, replaces] of [
      ['write', PLAYERS[0]!, 'first'],
      ['first save', 'newcomer', null],
    ] as const)
      check(`a ${what} that was given up has no effect if it arrives after another`, async (place) => {
        await fillPool(place)
        const deliver = delay(place)
        await assert.rejects(write(place, id, 'late', replaces, GIVE_UP_MS))
        await write(place, id, 'second', replaces)
        await deliver()
        assert.deepEqual(await read(place, id), saveOf('second'))
      })

  if (failOver) {
    check('after a fail-over, no read returns the outdated save of the former primary', async (place) => {
      await fillPool(place)
      await failOver(place, () => requireAllSaved(place))
      for (const id of PLAYERS) assert.deepEqual(await read(place, id), saveOf('second'))
    })

    check('after a fail-over, writes reach the new primary', async (place) => {
      await fillPool(place)
      await failOver(place, async () => undefined)
      await requireAllSaved(place)
    })
  }

  if (restore)
    check('during a restore nobody is taken for a new player, and nothing is stored', async (place) => {
      await fillPool(place)
      await restore(place, async () => {
        await assert.rejects(read(place, PLAYERS[0]!))
        await assert.rejects(write(place, PLAYERS[0]!, 'lost', 'first'))
        await assert.rejects(write(place, PLAYERS[0]!, 'lost', null))
      })
      await requireAllSaved(place)
    })

  if (lock)
    check(
      'calls that are given up stop waiting for a lock, and one with more time outlasts it',
      async (place) => {
        const environment = createRealEnvironment()
        await fillPool(place)
        let patient: Promise<unknown> | undefined
        await lock(place, async (waiting) => {
          const waitingBecomes = (holds: (count: number) => boolean) =>
            holdsWithin(environment, async () => holds(await waiting()), PATIENCE_MS)
          await Promise.all(
            PLAYERS.map((id) => assert.rejects(write(place, id, 'lost', 'first', GIVE_UP_MS))),
          )
          assert.ok(await waitingBecomes((count) => count === 0), 'statements that were given up still wait')
          patient = write(place, PLAYERS[0]!, 'patient', 'first').catch((error: unknown) => error)
          assert.ok(await waitingBecomes((count) => count > 0), 'no statement waits for the lock')
          await pause(environment.scheduler, GIVE_UP_MS)
        })
        assert.ifError(await patient)
        await write(place, PLAYERS[0]!, 'first', 'patient')
        await requireAllSaved(place)
      },
    )
}

async function fillPool(stores: Stores): Promise<void> {
  await Promise.all(PLAYERS.map((id) => write(stores, id, 'first', null)))
}

/** The calls follow each other, so that no call can count on another to clear the pool. */
async function requireAllSaved(stores: Stores): Promise<void> {
  for (const id of PLAYERS) {
    await write(stores, id, 'second', 'first')
    assert.deepEqual(await read(stores, id), saveOf('second'))
  }
}

function saveOf(mark: string): { state: string; mark: string } {
  return { state: mark, mark }
}

async function read({ of }: Stores, id: string, limitMs = PATIENCE_MS): Promise<unknown> {
  const save = await of(id).read({ signal: AbortSignal.timeout(limitMs) })
  return save && { state: save.state, mark: save.mark }
}

async function write(
  { of }: Stores,
  id: string,
  mark: string,
  replaces: string | null,
  limitMs = PATIENCE_MS,
): Promise<void> {
  await of(id).write(saveOf(mark), { replaces, signal: AbortSignal.timeout(limitMs) })
}
