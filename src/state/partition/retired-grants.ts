import type { ReplicaId } from '../../base/model/identity.js'
import type { CounterValue } from '../model/cell.js'
import type { EntryRow } from '../model/rows.js'
import type { FoldIndex } from './fold-index.js'
import type { Partition } from './partition.js'

/**
 * A retirement ends when its successor finds no cell that names the retired server. A grant that the successor had not
 * seen may come later, and nobody holds these rights any more. So the replica that has granted them takes them back
 * (invariant F4, docs/internals/garbage-collection.md). Every write of an own cell does that; this class finds the cells that need one.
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

  /** Undefined for what was only looked at. */
  private *entries(): IterableIterator<EntryRow | undefined> {
    const { folds, table } = this.partition
    const isRetired = (receiver: ReplicaId) => folds.isRetired(receiver)
    // A flush that was numbered before the retirement ended may be on its way to the table.
    const [oldest] = this.partition.generationsUnderWay()
    while (oldest?.length && this.partition.generationsUnderWay()[0] === oldest) yield undefined
    for (const row of table.counters.rowsWithGrants()) {
      const isOwn = table.replicaOf(row) === this.partition.ownReplica.index
      yield isOwn && table.counters.receivers(row).some(isRetired) ? table.entryOf(row) : undefined
    }
  }
}

/**
 * An own cell without its grants to retired replicas; the same object when it has none. Passed items stay passed, since
 * the successor may have taken them. Until then they count for this replica.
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

/** The same list when it names no retired replica. */
export function grantsToPresent(folds: FoldIndex, granted: CounterValue['granted']): CounterValue['granted'] {
  const isPresent = ([receiver]: CounterValue['granted'][number]) => !folds.isRetired(receiver)
  return granted.every(isPresent) ? granted : granted.filter(isPresent)
}
