import { hashString } from '../../../base/util/text-hash.js'
import { CellKind, type CounterCell } from '../../model/cell.js'
import type { PackedWriter } from '../../packed/pack.js'
import { PackedCells, type Vocabulary } from '../../packed/packed-cells.js'
import { itemKeyOf } from '../../table/grant-pages.js'
import { hashCounterCell } from '../../table/hash.js'
import { storageHash } from '../../table/storage-names.js'
import { addToSums, emptySums } from '../bucket-sums.js'

interface Totals {
  cells: number
  emptyCells: number
  readonly sums: Int32Array
}

/** Counts and hashes each writer's cells in the present blocks of a stack, while some of those blocks are replaced. */
export class WriterTotals {
  /** By the number of the writer. */
  readonly byWriter: (Totals | undefined)[]

  constructor(
    private readonly vocabulary: Vocabulary,
    writers: readonly (PackedWriter | undefined)[] = [],
  ) {
    this.byWriter = writers.map(
      (each) => each && { cells: each.cells, emptyCells: each.emptyCells, sums: each.sums.slice() },
    )
  }

  /** Most cells keep their bytes and their order in a storage's next block, and those are not hashed again. */
  replace(storage: string, before: Buffer, after: Buffer): void {
    const seed = storageHash(storage)
    const added = new PackedCells(this.vocabulary, after)
    let hasAdded = added.next()
    for (const old = new PackedCells(this.vocabulary, before); old.next(); ) {
      const isInPlace = hasAdded && old.writer === added.writer && old.keyNumber === added.keyNumber
      if (!isInPlace || !old.equals(added)) {
        this.count(seed, old, -1)
        if (isInPlace) this.count(seed, added, 1)
      }
      if (isInPlace) hasAdded = added.next()
    }
    for (; hasAdded; hasAdded = added.next()) this.count(seed, added, 1)
  }

  private count(seed: number, cell: PackedCells, sign: 1 | -1): void {
    const decoded = { kind: CellKind.counter, number: cell.number, key: cell.key(), value: cell.value() }
    this.countDecoded(seed, cell, decoded, sign)
  }

  /** Adds or removes one cell. `seed` is the `storageHash` of its storage. */
  countDecoded(seed: number, cell: PackedCells, decoded: Omit<CounterCell, 'namespace'>, sign: 1 | -1): void {
    const totals = this.byWriter[cell.writer] ?? { cells: 0, emptyCells: 0, sums: emptySums() }
    this.byWriter[cell.writer] = totals
    const entryHash = hashString(seed, itemKeyOf(decoded))
    addToSums(totals.sums, entryHash, sign * hashCounterCell(entryHash, decoded))
    totals.cells += sign
    if (cell.isEmpty) totals.emptyCells += sign
  }
}
