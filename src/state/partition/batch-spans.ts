import type { BatchSpan } from '../model/cell.js'

/** For ascending numbers: how many of the following ones belong to the same batch. */
export function batchRests(batches: readonly BatchSpan[] | undefined): (number: number) => number {
  if (batches === undefined) return () => 0
  let position = 0
  return (number) => {
    while (position < batches.length && batches[position]![1] < number) position += 1
    const batch = batches[position]
    return batch && batch[0] <= number ? batch[1] - number : 0
  }
}
