import type { ReplicaId } from '../../base/model/identity.js'
import type { Probe } from '../../base/ports/probe.js'
import type { FoldWriter } from '../../state/gc/fold-writer.js'
import { isUpTo } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'

/** A server that is gone for good, and that this one is to fold in a partition. All of it is here. */
export interface DueFold {
  readonly last: ReplicaId
  /** Servers whose folds have to begin before: they may have begun with this one. */
  readonly after: readonly ReplicaId[]
}

/** What folds ask of the retirements. */
export interface Succession {
  /** What this server is to fold in a partition, in any order. */
  due(partition: Partition): readonly DueFold[]
  /** Nobody has anything of it in the partition any more, or names it. */
  ended(partition: Partition, last: ReplicaId): void
}

export interface RetirementFoldsOptions {
  readonly succession: Succession
  readonly probe?: Probe | undefined
  /** Every other known server has the writes of this one up to that number on its disk. */
  readonly isHeldByAll: (partition: Partition, number: number) => boolean
}

/** Rows that are looked at in one turn for names of a server that is gone. */
const ROWS_PER_TURN = 1_000

/** The folds of servers that are gone for good. `FoldDriver` moves them on, together with those of this server's own. */
export class RetirementFolds {
  /** Where the search for names of a server is. */
  private readonly searches = new Map<string, IterableIterator<boolean>>()

  constructor(private readonly options: RetirementFoldsOptions) {}

  begin(partition: Partition, fold: FoldWriter, mayBegin: () => boolean): void {
    const { probe, succession } = this.options
    const due = [...succession.due(partition)]
    if (due.length === 0 || !mayBegin()) return
    for (let place = 0; place < due.length; ) {
      const { after, last } = due[place]!
      const isNext = after.every((one) => fold.hasBegun(one) || partition.folds.isRetired(one))
      if (!isNext || fold.hasBegun(last)) {
        place += 1
        continue
      }
      fold.begin(last, true)
      probe?.foldBegun?.({ partition: partition.name, last })
      if (!fold.hasBegun(last)) return
      // Others may have waited for it.
      due.splice(place, 1)
      place = 0
    }
  }

  /** Releases what is done, and says what is over. */
  end(partition: Partition, fold: FoldWriter): void {
    const { isHeldByAll, probe, succession } = this.options
    for (const last of fold.others()) {
      const { doneAt } = fold
      if (!fold.isReleased(last)) {
        if (doneAt === undefined || !isHeldByAll(partition, doneAt)) continue
        fold.release(last)
        probe?.foldReleased?.({ partition: partition.name, last })
        continue
      }
      const releasedAt = fold.releasedAt(last)
      if (releasedAt === undefined || !isHeldByAll(partition, releasedAt)) continue
      if (partition.replicas().some(({ replica }) => isUpTo(replica, last))) continue
      if (this.isUnnamed(partition, last)) succession.ended(partition, last)
    }
  }

  /** Whether a whole pass over the cells has found no name of it. Nobody grants it anything since its fold has begun. */
  private isUnnamed(partition: Partition, last: ReplicaId): boolean {
    const topic = `${partition.name}\n${last}`
    const search = this.searches.get(topic) ?? rowsThatName(partition, last)
    this.searches.set(topic, search)
    for (let left = ROWS_PER_TURN; left > 0; left--) {
      const next = search.next()
      if (!next.done && !next.value) continue
      this.searches.delete(topic)
      return next.done === true
    }
    return false
  }
}

/** For each row that may name a replica, whether it names one of that server. */
function* rowsThatName({ table }: Partition, last: ReplicaId): IterableIterator<boolean> {
  const { counters } = table
  for (const row of counters.rowsWithGrants())
    yield counters.receivers(row).some((receiver) => isUpTo(receiver, last))
}
