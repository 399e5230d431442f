import type { ReplicaId } from '../../base/model/identity.js'
import type { CounterValue } from '../model/cell.js'
import { isUpTo } from '../model/fold.js'
import type { EntryRow } from '../model/rows.js'
import { rowsWithGrants } from './dormant/scans.js'
import type { FoldIndex } from './fold-index.js'
import type { Partition } from './partition.js'

/**
 * Takes back grants to retired replicas (invariant F4, docs/internals/garbage-collection.md). A retirement ends when
 * the successor finds no cell that names the retired server, but a grant that it had not seen may arrive later and
 * would strand those rights. Every write of a local cell removes such grants; this class finds the cells that need a
 * write.
 *
 * The same pass finds the former replicas of this server that only an inherited grant names, so that their rights are claimed.
 */
export class RetiredGrants {
  private pass: IterableIterator<EntryRow | undefined> | undefined
  /** How many retirements had ended when the last pass began. */
  private seen = -1

  constructor(private readonly partition: Partition) {}

  get isDue(): boolean {
    const { folds } = this.partition
    return folds.gone.retired.size > 0 && (this.pass !== undefined || this.seen !== folds.retirementsEnded)
  }

  /** Makes another pass due, after the one that may be running. */
  repeat(): void {
    this.seen = -1
  }

  /** Looks at up to `limit` cells. */
  step(limit: number): void {
    if (!this.pass) {
      this.seen = this.partition.folds.retirementsEnded
      this.pass = this.entries()
    }
    for (let left = limit; left > 0; left--) {
      const { done, value: entry } = this.pass.next()
      if (done) {
        this.pass = undefined
        return
      }
      if (entry !== undefined) this.partition.own.touch(entry)
    }
  }

  /** Yields the entries to rewrite, and undefined to account for work that found nothing. */
  private *entries(): IterableIterator<EntryRow | undefined> {
    const { folds, states, table } = this.partition
    const isRetired = (receiver: ReplicaId) => folds.isRetired(receiver)
    const isUnmet = (receiver: ReplicaId) => isUnmetFormer(this.partition, receiver)
    // A flush that was numbered before the retirement ended may be on its way to the table.
    const [oldest] = this.partition.generationsUnderWay()
    while (oldest?.length && this.partition.generationsUnderWay()[0] === oldest) yield undefined
    for (const row of rowsWithGrants(this.partition, { receiver: (one) => isRetired(one) || isUnmet(one) })) {
      const receivers = row === undefined ? [] : table.counters.receivers(row)
      for (const receiver of receivers) if (isUnmet(receiver)) states.of(receiver)
      const isOwn = row !== undefined && table.replicaOf(row) === this.partition.ownReplica.index
      yield isOwn && receivers.some(isRetired) ? table.entryOf(row) : undefined
    }
  }
}

/** Whether a grant's receiver is a former replica of this server that has left no write, and is not registered yet. */
export function isUnmetFormer({ folds, own, ownReplica, states }: Partition, receiver: ReplicaId): boolean {
  if (states.get(receiver) || !isUpTo(receiver, ownReplica.replica)) return false
  return own.canGrant(receiver) && !folds.isRetired(receiver)
}

/**
 * Returns a local cell's value without its grants to retired replicas, or the same object if it has none. Passed
 * items stay passed, because the successor may have taken them, but are readdressed to this replica in case it has
 * not.
 */
export function withoutRetired(folds: FoldIndex, value: CounterValue): CounterValue {
  if (folds.gone.retired.size === 0) return value
  const granted = grantsToPresent(folds, value.granted)
  const isForRetired = ({ receiver }: { readonly receiver: ReplicaId }) => folds.isRetired(receiver)
  if (!value.passed?.some(isForRetired)) return granted === value.granted ? value : { ...value, granted }
  const receiver = folds.self!.replica
  const passed = value.passed.map((items) => (isForRetired(items) ? { ...items, receiver } : items))
  return { ...value, granted, passed }
}

/** Filters out the grants to retired replicas, and returns the same list if there are none. */
export function grantsToPresent(folds: FoldIndex, granted: CounterValue['granted']): CounterValue['granted'] {
  const isPresent = ([receiver]: CounterValue['granted'][number]) => !folds.isRetired(receiver)
  return granted.every(isPresent) ? granted : granted.filter(isPresent)
}
