import type { PlacedEntry } from './store.js'

/** Gives the next run of a series, which is in ascending order, or undefined if there is none for now. */
export type RunSource = () => Promise<readonly PlacedEntry[] | undefined>

/** Merges series by position. Each source gives its runs in the stated direction, and so does the result. */
export function mergedRuns(sources: readonly RunSource[], direction: 'forwards' | 'backwards'): RunSource {
  const sign = direction === 'forwards' ? 1 : -1
  const readers = sources.map((next) => ({ next, held: [] as readonly PlacedEntry[] }))
  return async () => {
    // An entry is due once no series can still bring one that precedes it.
    let horizon = Number.POSITIVE_INFINITY
    for (const reader of readers) {
      while (reader.held.length === 0) {
        const run = await reader.next()
        if (!run) break
        reader.held = run
      }
      const farthest = reader.held.at(direction === 'forwards' ? -1 : 0)
      if (farthest) horizon = Math.min(horizon, sign * farthest.position)
    }
    const isDue = ({ position }: PlacedEntry) => sign * position <= horizon
    const due = readers.flatMap(({ held }) => held.filter(isDue))
    for (const reader of readers) reader.held = reader.held.filter((placed) => !isDue(placed))
    return due.length > 0 ? due.sort((left, right) => left.position - right.position) : undefined
  }
}
