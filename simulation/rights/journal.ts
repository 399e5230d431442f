import type { ReplicaId } from '../../src/base/model/identity.js'
import { type Delta, isCounterCell } from '../../src/state/model/cell.js'
import { isAmong } from '../../src/state/partition/fold-index.js'
import type { Generation } from '../../src/state/partition/own-writes.js'
import type { Partition, PreparedFlush } from '../../src/state/partition/partition.js'
import type { Books, Moves } from './books.js'

/** A limit of bytes or cells that no history reaches. */
export const UNLIMITED = 1e6

/** A delta, or the revision of the strong keys that was applied. */
type JournalRecord = { readonly delta: Delta; readonly moves: Moves } | { readonly revision: number }

export interface Disk {
  readonly replica: ReplicaId
  /** How often the replica has been started. */
  readonly starts: number
  readonly records: readonly JournalRecord[]
}

export function movesOn({ records }: Pick<Disk, 'records'>): Moves {
  return records.reduce((all, record) => ('moves' in record ? all | record.moves : all), 0n)
}

/** Stands in for the journal and the committer of one process, and follows which moves each record carries. */
export class Journal {
  readonly records: JournalRecord[]
  /** How many records would outlast a power cut. */
  synced = 0
  /** The version vector of those records. */
  durable: ReadonlyMap<ReplicaId, number> = new Map()
  private flush: PreparedFlush | undefined
  /** A generation is removed when it is numbered. */
  private readonly unnumbered = new Map<Generation, Moves>()

  constructor(
    private readonly disk: Disk,
    private readonly partition: Partition,
    private readonly books: Books,
  ) {
    this.records = [...disk.records]
    for (const record of disk.records) if ('delta' in record) partition.merge(record.delta)
    partition.writeAs(disk.replica)
    Array.from(partition.finishSweeps(UNLIMITED))
    this.sync()
  }

  get revision(): number {
    return this.records.findLast((record) => 'revision' in record)?.revision ?? 0
  }

  /** Whether all local writes are durable. */
  get isIdle(): boolean {
    return !this.flush && this.partition.own.isEmpty
  }

  get moves(): Moves {
    return [...this.unnumbered.values()].reduce((all, moves) => all | moves, movesOn(this))
  }

  copy(part: 'written' | 'synced'): Disk {
    return { ...this.disk, records: this.records.slice(0, part === 'synced' ? this.synced : undefined) }
  }

  wrote(move: Moves): void {
    const { openGeneration } = this.partition.own
    this.unnumbered.set(openGeneration, (this.unnumbered.get(openGeneration) ?? 0n) | move)
  }

  merge(delta: Delta): void {
    const moves = this.books.upTo(delta.replica, delta.to)
    this.books.seen |= moves
    this.records.push({ delta, moves })
    this.partition.merge(delta)
  }

  /** Numbers and appends the oldest local writes, and returns whether that was possible. */
  number(): boolean {
    const { books, partition } = this
    if (this.flush || partition.own.isEmpty) return false
    this.flush = partition.prepareFlush(UNLIMITED)!
    const { deltas, generation } = this.flush
    for (const delta of deltas) {
      const moves =
        books.upTo(delta.replica, delta.from) |
        (this.unnumbered.get(generation) ?? 0n) |
        this.foldedInto(delta)
      books.numbered(delta.replica, delta.to, moves)
      this.records.push({ delta, moves })
    }
    this.unnumbered.delete(generation)
    return true
  }

  private foldedInto({ cells }: Delta): Moves {
    const { books, partition } = this
    if (!cells.some(isCounterCell)) return 0n
    return partition
      .replicas()
      .filter(({ replica }) => isAmong(replica, partition.ownReplica.folds))
      .reduce((all, { known, replica }) => all | books.upTo(replica, known), 0n)
  }

  /** Returns whether anything was left to sync. */
  sync(): boolean {
    if (this.synced === this.records.length) return false
    if (this.flush) this.partition.completeFlush(this.flush)
    this.flush = undefined
    this.synced = this.records.length
    this.durable = new Map(this.partition.replicas().map(({ known, replica }) => [replica, known]))
    return true
  }
}
