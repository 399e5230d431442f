import { grouped } from '../../base/util/grouped.js'
import { LINE_LAG_MS, originalKey } from './core/reversals.js'
import { type LedgerLine, latestMsOf } from './entry.js'
import type { LedgerStore } from './store.js'
import { isOfWorld, isSummable, LATEST_LINE_MS } from './summed-lines.js'

export interface LostLines {
  /** Oldest first. */
  readonly rebuilt: LedgerLine[]
  /** The earliest time of a line that may have waited and is not among them. Infinity if there is none, and 0 if that is unknown. */
  readonly missingSinceMs: number
}

/**
 * Finds, among the lines of the moves in the journal, those that a crash has lost while they waited for a save (invariant G7).
 * Every written line of a track is older than every held one, so they are the moves after the last written line of their track.
 *
 * A line that was written twice would be rolled back twice. In any doubt a line therefore stays lost, and the gap stands for it.
 * None is rebuilt if the recent part of the ledger is damaged, and a track ends at its first large item or undone move.
 * @throws DiskError
 */
export async function lostLines(store: LedgerStore, journalled: readonly LedgerLine[]): Promise<LostLines> {
  const lastMs = journalled.findLast(isOfWorld)?.timeMs
  if (lastMs === undefined) return { rebuilt: [], missingSinceMs: Number.POSITIVE_INFINITY }
  const sinceMs = Math.max(lastMs - LATEST_LINE_MS, (await store.keptSinceMs(true)) ?? 0)
  const untilMs = lastMs + LATEST_LINE_MS
  const writtenMs = new Map<string, number>()
  // A damage has the time of the line before it, which may itself have been written late.
  const range = { sinceMs: sinceMs - LATEST_LINE_MS, untilMs: untilMs + LATEST_LINE_MS }
  for await (const run of store.backwards(range, Number.POSITIVE_INFINITY))
    for (const { entry } of run) {
      if (entry.type === 'gap' && entry.reason === 'damage') return { rebuilt: [], missingSinceMs: 0 }
      if (entry.type === 'gap' || entry.outcome !== 'durable' || entry.undoes) continue
      const key = originalKey(entry)
      writtenMs.set(key, Math.max(writtenMs.get(key) ?? 0, latestMsOf(entry)))
    }
  const recent = journalled.filter(({ timeMs }) => timeMs >= sinceMs - LINE_LAG_MS)
  let missingSinceMs = Number.POSITIVE_INFINITY
  const lost = [...grouped(recent, originalKey)].flatMap(([key, lines]) => {
    const unwritten = lines.filter(({ timeMs }) => timeMs > (writtenMs.get(key) ?? -1))
    // The undo of a move that stays without a line would be paired with any later line of its track.
    const endMs = unwritten
      .filter((line) => !isSummable(line) || line.timeMs < sinceMs)
      .reduce((least, { timeMs }) => Math.min(least, timeMs), untilMs)
    if (unwritten.some((line) => line.timeMs >= endMs && isOfWorld(line)))
      missingSinceMs = Math.min(missingSinceMs, endMs)
    return unwritten.filter(({ timeMs }) => timeMs < endMs)
  })
  return { rebuilt: lost.sort((left, right) => left.timeMs - right.timeMs), missingSinceMs }
}
