/** Within this time of a save, a difference of two clocks that is too small to measure could put a line on its wrong side. */
const CLOSE_MS = 5_000

/** The moment of a save by the clock of one server. */
export interface SaveTime {
  readonly likelyMs: number
  readonly earliestMs: number
  readonly latestMs: number
}

/**
 * Translates the time of a save to another clock. Each list has the known offsets of a clock from a common one, the latest
 * first. A clock may have been right at the time of the save, so the range includes the time as it stands.
 */
export function saveTimeBy(
  offsets: readonly number[],
  offsetsOfSaver: readonly number[],
  savedAtMs: number,
): SaveTime {
  const extreme = (pick: typeof Math.min, all: readonly number[]) =>
    all.reduce((one, other) => pick(one, other), all[0] ?? 0)
  return {
    likelyMs: savedAtMs + (offsets[0] ?? 0) - (offsetsOfSaver[0] ?? 0),
    earliestMs: savedAtMs + Math.min(0, extreme(Math.min, offsets) - extreme(Math.max, offsetsOfSaver)),
    latestMs: savedAtMs + Math.max(0, extreme(Math.max, offsets) - extreme(Math.min, offsetsOfSaver)),
  }
}

/** Whether only a guess says on which side of the save something of that time lies. */
export function isNear(timeMs: number, { earliestMs, latestMs }: SaveTime): boolean {
  return earliestMs - CLOSE_MS <= timeMs && timeMs <= latestMs + CLOSE_MS
}
