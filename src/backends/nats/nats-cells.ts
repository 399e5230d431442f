import type { CellPiece, CellPosition, CellQuery, CellStore } from '../../base/ports/backend.js'
import { PieceTable, type StoredPiece } from './core/piece-table.js'
import type { NatsStream } from './nats-stream.js'
import { lastWordOf, type NatsSubjects } from './nats-subjects.js'
import { encodeTable } from './table-codec.js'
import { type Stored, TableReader } from './table-reader.js'

export interface NatsCellsOptions {
  readonly stream: NatsStream
  /** Returns a name that is unique across calls and servers. */
  readonly uniqueName: () => string
  readonly subjects: NatsSubjects
  /** Largest message. */
  readonly partBytes: number
  /** Called before a partition is read for the first time. */
  readonly onRead: (partition: string) => void
  readonly onOffered: (partition: string) => void
}

/** One of several concurrent offers succeeds in each round, so this limit is not reached in practice. */
const MAX_ATTEMPTS = 1_000

/**
 * Stores cells in a JetStream stream. A piece's bytes are separate messages, and one further message per replica
 * holds the table of its pieces. To offer, a server reads the table, publishes the bytes, and replaces the table
 * with a compare-and-set.
 *
 * Bytes older than everything that a table refers to can be purged, because any server that has read that table
 * publishes newer ones. A NATS crash loses only the end of the stream, so a table never outlives its bytes.
 */
export class NatsCells implements CellStore {
  /** Tables that this server has offered to. An entry goes when another server has changed the table, or with the session. */
  private readonly known = new Map<string, Stored>()
  private readonly tables: TableReader

  constructor(private readonly options: NatsCellsOptions) {
    this.tables = new TableReader(options.stream)
  }

  async positions(partition: string): Promise<readonly CellPosition[]> {
    const { onRead, stream, subjects } = this.options
    onRead(partition)
    const found = await stream.subjects(subjects.table(partition))
    const positions = await Promise.all(
      found.map(async (subject) => {
        const replica = lastWordOf(subject)
        const { table } = await this.tables.latest(subject)
        return { replica, to: table.end, pieces: table.pieces.length }
      }),
    )
    // A table may have been removed since the subjects were listed.
    return positions.filter(({ pieces }) => pieces > 0)
  }

  async read({ partition, replica, after, maxBytes }: CellQuery): Promise<readonly CellPiece[]> {
    const subject = this.options.subjects.table(partition, replica)
    for (let before = -1; ; ) {
      const { sequence, table } = await (before < 0
        ? this.tables.latest(subject)
        : this.tables.fresh(subject))
      let bytes = 0
      const wanted = table.pieces.filter((piece) => {
        const isWanted = piece.to > after && bytes < maxBytes
        if (isWanted) bytes += piece.bytes
        return isWanted
      })
      const pieces = await Promise.all(wanted.map((piece) => this.bytesOf(piece)))
      if (pieces.every((piece) => piece !== undefined))
        return pieces.map((piece, at) => ({
          partition,
          replica,
          from: wanted[at]!.from,
          to: wanted[at]!.to,
          bytes: piece,
        }))
      if (sequence === before) {
        // The messages were deleted by hand. Drop the replica, so that servers offer its cells again.
        await this.forget(partition, replica)
        return []
      }
      // Another server has just replaced these pieces.
      before = sequence
    }
  }

  async offer(pieces: readonly CellPiece[]): Promise<boolean> {
    const byTable = new Map<string, CellPiece[]>()
    for (const piece of pieces) {
      const subject = this.options.subjects.table(piece.partition, piece.replica)
      byTable.set(subject, [...(byTable.get(subject) ?? []), piece])
    }
    const taken = await Promise.all([...byTable.values()].map((each) => this.offerTo(each)))
    for (const partition of new Set(pieces.map((piece) => piece.partition))) this.options.onOffered(partition)
    return taken.every(Boolean)
  }

  async forget(partition: string, replica: string): Promise<void> {
    const { stream, subjects } = this.options
    this.known.delete(subjects.table(partition, replica))
    // Any later offer publishes its bytes after this sequence, so the purge below spares them.
    const { state } = await stream.info()
    await stream.remove(subjects.table(partition, replica))
    await stream.cut(state.last_seq + 1, subjects.part(partition, replica))
  }

  /** Pieces of one replica. */
  private async offerTo(pieces: readonly CellPiece[]): Promise<boolean> {
    const { stream, subjects } = this.options
    const { partition, replica } = pieces[0]!
    const subject = subjects.table(partition, replica)
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const before = this.known.get(subject) ?? (await this.tables.fresh(subject))
      let { table } = before
      let isGapless = true
      const added: StoredPiece[] = []
      for (const piece of pieces) {
        const verdict = table.judge(piece)
        if (verdict === 'gap') isGapless = false
        if (verdict !== 'new') continue
        added.push(await this.store(piece))
        table = table.with(added.at(-1)!)
      }
      if (table === before.table) {
        // The cached table may be stale, so read it again before answering.
        if (!this.known.delete(subject)) return isGapless
        continue
      }
      const expect = { lastSubjectSequence: before.sequence }
      const sequence = await stream.publishAfter(subject, encodeTable(table), expect)
      if (sequence === undefined) {
        this.known.delete(subject)
        await stream.delete(added.flatMap(({ parts }) => parts))
        continue
      }
      this.known.set(subject, { sequence, table })
      if (table.pieces.length < before.table.pieces.length + added.length)
        await this.removeReplaced(pieces[0]!, new PieceTable([...before.table.pieces, ...added]), table)
      return isGapless
    }
    throw new Error(`the pieces of ${replica} keep changing`)
  }

  /**
   * Purges everything older than the oldest kept piece, and deletes newer replaced parts one by one, since a piece
   * that never changes would otherwise pin them forever.
   */
  private async removeReplaced(
    { partition, replica }: CellPiece,
    all: PieceTable,
    kept: PieceTable,
  ): Promise<void> {
    const { stream, subjects } = this.options
    const { oldestPart } = kept
    if (oldestPart > all.oldestPart) await stream.cut(oldestPart, subjects.part(partition, replica))
    const parts = new Set(kept.parts)
    await stream.delete(all.parts.filter((part) => part > oldestPart && !parts.has(part)))
  }

  private async store(piece: CellPiece): Promise<StoredPiece> {
    const { partBytes, stream, subjects, uniqueName } = this.options
    const { bytes, from, partition, replica, to } = piece
    const name = uniqueName()
    const parts: Promise<number>[] = []
    for (let at = 0; at < bytes.length; at += partBytes) {
      const subject = subjects.part(partition, replica, `${name}-${at}`)
      parts.push(stream.publish(subject, bytes.subarray(at, at + partBytes)))
    }
    return { from, to, bytes: bytes.length, parts: await Promise.all(parts) }
  }

  private async bytesOf({ parts }: StoredPiece): Promise<Uint8Array | undefined> {
    const found = await Promise.all(parts.map((part) => this.options.stream.unchangingAt(part)))
    const whole = found.filter((part) => part !== undefined)
    if (whole.length < parts.length) return undefined
    return whole.length === 1 ? whole[0] : Buffer.concat(whole)
  }
}
