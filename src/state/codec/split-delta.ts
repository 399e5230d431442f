import type { Delta } from '../model/cell.js'

/**
 * Splits a delta after `count` cells, or at the end of the batch that contains the last of them. Merging both parts
 * is equivalent to merging the whole. The second part is absent if no cells remain.
 */
export function splitDelta(delta: Delta, count: number): [first: Delta, rest?: Delta] {
  const last = delta.cells[count - 1]?.number
  if (last === undefined) return [delta]
  const cut = delta.batches?.find(([first, end]) => first <= last && last <= end)?.[1] ?? last
  const position = delta.cells.findIndex(({ number }) => number > cut)
  if (position < 0) return [delta]
  const { batches = [], ...common } = delta
  const part = (from: number, to: number, cells: Delta['cells']): Delta => {
    const within = batches.filter(([first]) => first > from && first <= to)
    return { ...common, from, to, cells, ...(within.length > 0 && { batches: within }) }
  }
  return [
    part(delta.from, cut, delta.cells.slice(0, position)),
    part(cut, delta.to, delta.cells.slice(position)),
  ]
}
