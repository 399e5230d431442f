import type { Pack } from './pack.js'
import { NO_BYTES, PackedCells, PageCursor, type Vocabulary } from './packed-cells.js'
import type { Tail } from './tail.js'
import { ByteWriter } from './varints.js'

const gathered = new ByteWriter()

/**
 * A pack with the tails on top of it. Neither is ever edited, so they still contain cells that have been replaced or
 * removed, and this class tells those from the current ones.
 */
export class Layers {
  constructor(
    private readonly vocabulary: Vocabulary,
    readonly pack: Pack | undefined,
    /** Oldest first. */
    readonly tails: readonly Tail[],
    /** The number up to which a writer's cells have been removed. It is infinite for a replica that was dropped. */
    readonly floorOf: (writer: number) => number,
  ) {}

  isCurrent(ordinal: number, cell: PackedCells): boolean {
    if (cell.number <= this.floorOf(cell.writer)) return false
    for (const tail of this.tails) if (tail.replaces(ordinal, cell)) return false
    return true
  }

  /** Whether some storage cannot be read, in which case no new pack can be written either. */
  get isDamaged(): boolean {
    return this.pack?.health === 'damaged' || this.tails.some(({ hasUnchecked }) => hasUnchecked)
  }

  /** The error that names that damage and its remedy. */
  get damage(): Error | undefined {
    return this.isDamaged ? this.pack!.source.lossOf(this.pack!.firstDamaged) : undefined
  }

  /** Whether the storage has, or once had, any cell here. */
  has(ordinal: number): boolean {
    return this.pack?.index.blocks.has(ordinal) || this.hasOutgrownBlock(ordinal)
  }

  hasOutgrownBlock(ordinal: number): boolean {
    for (const tail of this.tails) if (tail.concerns(ordinal)) return true
    return false
  }

  /** Returns the current cells of a storage as a block. @throws StorageDamagedError */
  blockOf(ordinal: number): Buffer {
    // Even if the disk answers again, such a storage would now have two values of one cell. A restart merges them.
    if (this.tails.some((tail) => tail.isUnchecked(ordinal)))
      throw this.pack!.source.lossOf(this.pack!.index.blocks.starts[ordinal]!, ordinal)
    return this.currentOf(ordinal, this.pack?.block(ordinal) ?? NO_BYTES, this.tails)
  }

  /** Returns the current cells of a block, followed by those that the storage has in `tails`. */
  currentOf(ordinal: number, block: Buffer, tails: readonly Tail[] = []): Buffer {
    if (!this.hasOutgrownBlock(ordinal) && this.isAboveFloors(block)) return Buffer.from(block)
    const cell = new PackedCells(this.vocabulary, block)
    const gather = () => {
      if (this.isCurrent(ordinal, cell)) cell.copyTo(gathered)
    }
    gathered.clear()
    while (cell.next()) gather()
    for (const tail of tails) tail.forEachOf(ordinal, cell, gather)
    return Buffer.from(gathered.written)
  }

  private isAboveFloors(block: Buffer): boolean {
    let [writer, floor] = [-1, 0]
    for (const cell = new PackedCells(this.vocabulary, block); cell.next(); ) {
      if (cell.writer !== writer) floor = this.floorOf(cell.writer)
      writer = cell.writer
      if (cell.number <= floor) return false
    }
    return true
  }

  /** Returns a cursor for each layer in which the writer has cells above that number, current or not. */
  cursors(writer: number, above: number, readsPack = true): PageCursor[] {
    return [
      readsPack ? this.pack?.pagesOf(writer) : undefined,
      ...this.tails.map(({ pages }) => pages[writer]),
    ]
      .filter((pages) => pages !== undefined)
      .filter(({ lastNumbers }) => lastNumbers.at(-1)! > above)
      .map((pages) => new PageCursor(this.vocabulary, pages, above))
  }
}
