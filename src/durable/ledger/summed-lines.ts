/**
 * A sum is how the files hold the lines of a container's moves that differ only in time and amount. It lists both for each move, and
 * takes a position for each. Readers get the single lines back, so a time range, a page or a player's restore may end anywhere within it.
 *
 * Unsaved moves get single lines after ten minutes, when their container has more than 1,024 of them, when
 * the node stops, or when a rollback selects them. So do all further moves while 131,072 are waiting.
 */
import { definitionHash } from '../../base/model/items/large-item.js'
import { type LedgerFilter, type LedgerLine, type Move, passes, type StoredEntry } from './entry.js'
import type { PlacedEntry } from './store.js'

/** Moves that no save has made final within this time get lines of their own, since the save may never come. */
export const HELD_MS = 600_000
/** No line is written later than this after its move. */
export const LATEST_LINE_MS = HELD_MS + 30_000
/** With so many moves, a sum stays below the longest line whatever their amounts. */
export const MAX_MOVES_OF_SUM = 1_024
/** A file of sums holds too many moves to divide them all in one turn. */
const LINES_OF_RUN = 4_096

/** Moves of one amount that follow each other, each as the time since the move before it. */
export type MovesRow = [amount: string, ...pausesMs: number[]]

/**
 * Whether a line is a plain move in the save of a chunk. Keepers copy the lines of players at once, and a player's restore needs each of
 * them. The line of a large item needs the item's definition, which may be gone by the next save.
 */
export function isSummable(entry: StoredEntry): boolean {
  if (entry.type === 'gap' || entry.outcome !== 'durable' || entry.undoes || entry.place) return false
  const { group, item, marks, operationId, withdrawalId } = entry
  const isPlain = group === 0 && operationId === undefined && withdrawalId === undefined
  return isPlain && isOfWorld(entry) && marks !== undefined && definitionHash(item) === undefined
}

export function isOfWorld({ scopes }: LedgerLine): boolean {
  return scopes?.length === 1 && scopes[0]!.startsWith('world:')
}

/** How many entries a reader gets for this one. The position of a sum is that of its last move. */
export function lineCountOf({ moves }: StoredEntry): number {
  return moves?.length ?? 1
}

export function singleLines(entry: StoredEntry): StoredEntry[] {
  if (!entry.moves) return [entry]
  const { moves, ...line } = entry
  return moves.map(({ amount, timeMs }) => ({ ...line, amount, timeMs }))
}

/** Divides the sums in the runs of `LedgerStore.backwards`, and keeps the moves that lie in the time range and before the position. */
export async function* singleLinesOf(
  runs: AsyncIterable<readonly PlacedEntry[]>,
  { sinceMs, untilMs }: LedgerFilter,
  before = Number.POSITIVE_INFINITY,
): AsyncGenerator<readonly PlacedEntry[]> {
  const range = { sinceMs, untilMs }
  for await (const run of runs) {
    const newestFirst: PlacedEntry[] = []
    for (const placed of run.toReversed()) {
      if (!placed.entry.moves) {
        newestFirst.push(placed)
        continue
      }
      for (const [index, entry] of singleLines(placed.entry).reverse().entries()) {
        const position = placed.position - index
        if (position < before && passes(entry, range)) newestFirst.push({ entry, position })
      }
      if (newestFirst.length >= LINES_OF_RUN) yield newestFirst.splice(0).reverse()
    }
    yield newestFirst.reverse()
  }
}

export function movesToRows(moves: readonly Move[]): MovesRow[] {
  const rows: MovesRow[] = []
  let last: Move | undefined
  for (const move of moves) {
    if (move.amount !== last?.amount) rows.push([move.amount.toString()])
    rows.at(-1)!.push(Math.floor(move.timeMs) - Math.floor((last ?? move).timeMs))
    last = move
  }
  return rows
}

export function movesFromRows(rows: readonly MovesRow[], firstMs: number): Move[] {
  const moves: Move[] = []
  let timeMs = firstMs
  for (const [text, ...pausesMs] of rows) {
    const amount = BigInt(text)
    for (const pauseMs of pausesMs) {
      timeMs += pauseMs
      moves.push({ amount, timeMs })
    }
  }
  return moves
}
