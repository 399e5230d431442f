/** The rows of one partition, within a message that may cover several partitions. */
export interface RowsOf<Row> {
  readonly partition: string
  readonly rows: readonly Row[]
}

/**
 * Cuts a list so that each part fits one message of `maxRows`; a partition's name counts as a row. There is always
 * one part, if only an empty one.
 */
export function inParts<Row>(partitions: Iterable<RowsOf<Row>>, maxRows: number): RowsOf<Row>[][] {
  const parts: RowsOf<Row>[][] = [[]]
  let left = maxRows
  for (const { partition, rows } of partitions) {
    let start = 0
    do {
      if (left <= 1) {
        parts.push([])
        left = maxRows
      }
      const taken = rows.slice(start, start + left - 1)
      parts.at(-1)!.push({ partition, rows: taken })
      start += taken.length
      left -= taken.length + 1
    } while (start < rows.length)
  }
  return parts
}
