import type { Delta } from '../model/cell.js'

/**
 * Cuts a delta behind `count` cells, or behind the batch of the last of them. Merging both parts equals merging the whole.
 * There is no rest when no cell follows.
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
