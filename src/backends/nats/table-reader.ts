import { PieceTable } from './core/piece-table.js'
import type { NatsStream } from './nats-stream.js'
import { decodeTable } from './table-codec.js'

export interface Stored {
  /** Sequence of the message that holds the table; 0 without one. */
  readonly sequence: number
  readonly table: PieceTable
}

const NOTHING: Stored = { sequence: 0, table: PieceTable.EMPTY }
/** A rolled-back stream also shows no newer message, so the cache is cleared after this many reads per table. */
export const READS_OF_A_COPY = 16

/**
 * Reads and caches tables of pieces. The table of a million cells has thousands of pieces, and a server checks each
 * table every second.
 */
export class TableReader {
  /** The table of each replica, by subject. All are dropped together once each has been read 16 times on average. */
  private readonly copies = new Map<string, Stored>()
  private reads = 0

  constructor(private readonly stream: Pick<NatsStream, 'after' | 'last'>) {}

  /** Transfers the table only if a newer one has replaced the copy. A table that was removed may still be returned. */
  async latest(subject: string): Promise<Stored> {
    if (++this.reads > READS_OF_A_COPY * Math.max(1, this.copies.size)) {
      this.copies.clear()
      this.reads = 0
    }
    const copy = this.copies.get(subject)
    if (!copy) return this.fresh(subject)
    const newer = await this.stream.after(subject, copy.sequence)
    return newer ? this.keep(subject, newer) : copy
  }

  /** Reads the table from the stream, bypassing the cache. */
  async fresh(subject: string): Promise<Stored> {
    this.copies.delete(subject)
    const message = await this.stream.last(subject)
    return message ? this.keep(subject, message) : NOTHING
  }

  private keep(subject: string, { data, seq }: { readonly data: Uint8Array; readonly seq: number }): Stored {
    const stored = { sequence: seq, table: decodeTable(data) }
    this.copies.set(subject, stored)
    return stored
  }
}
