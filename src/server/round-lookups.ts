import type { Clock } from '../base/ports/environment.js'

/**
 * A round yields to the event loop between its slices, and then has to ask the game again. A slice therefore lasts for as long as
 * this many look-ups, so that they stay a fixed part of the round however large the chunk is.
 */
const LOOKUPS_PER_SLICE = 6

/** The pace of a node's rounds. */
export interface RoundPace {
  readonly clock: Pick<Clock, 'monotonicMs'>
  lengthenSlice(extraMs: number): void
}

/**
 * Keeps the results of a game's `inventories()` while the machines of one server are visited, because asking for each
 * machine would cost the square of a chunk's size.
 *
 * A round visits its machines synchronously, so the game can replace its inventories only after the present job, or within a call of
 * a container of its own making. Either drops all results. Its other callbacks must only read.
 */
export class RoundLookups<Result> {
  /** At most one result for each loaded save, until the end of the present job. */
  private readonly results = new Map<object, Result>()
  /** How long the latest look-up of each save took. An entry goes with its save. */
  private readonly durationsMs = new WeakMap<object, number>()
  private isDropQueued = false

  constructor(private readonly pace?: RoundPace) {}

  of(save: object, askGame: () => Result): Result {
    const known = this.results.get(save)
    if (known !== undefined) return known
    const result = this.timed(save, askGame)
    this.results.set(save, result)
    if (!this.isDropQueued) this.dropAfterJob()
    return result
  }

  drop(): void {
    this.results.clear()
  }

  private timed(save: object, askGame: () => Result): Result {
    const { durationsMs, pace } = this
    if (!pace) return askGame()
    const sinceMs = pace.clock.monotonicMs()
    const result = askGame()
    const tookMs = pace.clock.monotonicMs() - sinceMs
    // A look-up that a garbage collection has interrupted must not lengthen that pause.
    pace.lengthenSlice(LOOKUPS_PER_SLICE * Math.min(tookMs, durationsMs.get(save) ?? 0))
    durationsMs.set(save, tookMs)
    return result
  }

  private dropAfterJob(): void {
    this.isDropQueued = true
    void Promise.resolve().then(() => {
      this.isDropQueued = false
      this.drop()
    })
  }
}
