import { mix } from '../../base/util/text-hash.js'
import { SparseColumn } from '../table/sparse-column.js'

/** A storage's filter has 256 bits, of which each cell sets two. With 40 cells, 7 % of the answers are a false yes. */
const WORDS = 8

/**
 * A Bloom filter for each storage, which tells that a writer has no cell of an item there. Nearly every cell of a bulk
 * load is new, and the filter spares it a read of its storage's block. It is discarded when the load is over.
 */
export class KeyFilter {
  private readonly words = new SparseColumn(Int32Array)
  private readonly filled = new SparseColumn(Int32Array)

  /** Whether all cells of the storage have been added. Until then, `mayHave` means nothing. */
  knows(ordinal: number): boolean {
    return this.filled.get(ordinal) !== 0
  }

  setKnown(ordinal: number, isKnown: boolean): void {
    this.filled.set(ordinal, Number(isKnown))
  }

  add(ordinal: number, writer: number, entryHash: number): void {
    const hash = mix(entryHash + writer)
    this.set(ordinal, hash & 0xff)
    this.set(ordinal, (hash >>> 8) & 0xff)
  }

  mayHave(ordinal: number, writer: number, entryHash: number): boolean {
    const hash = mix(entryHash + writer)
    return this.isSet(ordinal, hash & 0xff) && this.isSet(ordinal, (hash >>> 8) & 0xff)
  }

  private set(ordinal: number, bit: number): void {
    const word = ordinal * WORDS + (bit >>> 5)
    this.words.set(word, this.words.get(word) | (1 << (bit & 31)))
  }

  private isSet(ordinal: number, bit: number): boolean {
    return (this.words.get(ordinal * WORDS + (bit >>> 5)) & (1 << (bit & 31))) !== 0
  }
}
