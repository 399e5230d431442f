import type { ReplicaId } from '../../base/model/identity.js'
import type { Clock } from '../../base/ports/environment.js'
import type { Probe } from '../../base/ports/probe.js'
import type { FoldWriter } from '../../state/gc/fold-writer.js'
import { isUpTo } from '../../state/model/fold.js'
import { rowsWithGrants } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'

/** A retired server that this server must fold in a partition, and whose writes it holds completely. */
export interface DueFold {
  readonly last: ReplicaId
  /** Retired successors whose folds must begin first, because they may already have begun to fold this server. */
  readonly after: readonly ReplicaId[]
  /** Whether the server left by itself, and so has settled its withdrawals and handed over its rights as far as it could. */
  readonly hasLeft: boolean
}

/** The view of the retirements that the folds need. */
export interface Succession {
  /** What this server is to fold in a partition, in any order. */
  due(partition: Partition): readonly DueFold[]
  /** Reports that no server holds or refers to a cell of the retired server in the partition any more. */
  ended(partition: Partition, last: ReplicaId): void
  /** The replicas that began with the last restores of the whole mesh, newest first. */
  restores(): readonly ReplicaId[]
}

export interface RetirementFoldsOptions {
  readonly succession: Succession
  readonly clock: Pick<Clock, 'monotonicMs'>
  readonly probe?: Probe | undefined
  /** Whether every other known server durably holds this server's writes up to `number`. */
  readonly isHeldByAll: (partition: Partition, number: number) => boolean
}

/** How many rows one turn scans for references to a retired server. */
const ROWS_PER_TURN = 1_000
/** The longest time for which the fold of a server that has left waits for earlier folds. */
export const MAX_FOLD_DELAY_MS = 600_000

/** When the first and the latest of a partition's unreleased folds began. */
interface OpenFolds {
  readonly firstMs: number
  readonly latestMs: number
}

/**
 * The folds of retired servers. `FoldDriver` advances them together with the folds of this server's own former
 * replicas.
 */
export class RetirementFolds {
  /** The scans in progress for references to a retired server. Each is removed when it ends. */
  private readonly searches = new Map<string, IterableIterator<boolean>>()
  /** The next release in a partition removes its entry. */
  private readonly open = new WeakMap<Partition, OpenFolds>()

  constructor(private readonly options: RetirementFoldsOptions) {}

  begin(partition: Partition, fold: FoldWriter, mayBegin: () => boolean): void {
    const { clock, probe, succession } = this.options
    const due = [...succession.due(partition)]
    if (due.length === 0 || !mayBegin()) return
    const nowMs = clock.monotonicMs()
    if (this.mustWait(partition, fold, due, nowMs)) return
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
      this.open.set(partition, { firstMs: this.open.get(partition)?.firstMs ?? nowMs, latestMs: nowMs })
      // Start again, because other folds may have been waiting for this one.
      due.splice(place, 1)
      place = 0
    }
  }

  /**
   * Whether the folds that have not begun must leave the open ones undisturbed. Each new fold starts the scan of all of
   * them again, so with a large inheritance and frequent departures none would ever finish. The scan therefore gets as
   * much uninterrupted time as the open folds have had so far, which doubles until it is enough. The items of a lost server
   * are locked, so its fold begins at once, and departures wait for it as long as they may.
   */
  private mustWait(partition: Partition, fold: FoldWriter, due: readonly DueFold[], nowMs: number): boolean {
    const open = this.open.get(partition)
    const lost = due.filter(({ hasLeft }) => !hasLeft)
    if (open === undefined || lost.some(({ last }) => !fold.hasBegun(last))) return false
    const isUnlocking = lost.some(({ last }) => !fold.isReleased(last))
    const neededMs = isUnlocking
      ? MAX_FOLD_DELAY_MS
      : Math.min(open.latestMs - open.firstMs, MAX_FOLD_DELAY_MS)
    return nowMs - open.latestMs < neededMs
  }

  /** Releases completed folds and reports those that have ended everywhere. */
  end(partition: Partition, fold: FoldWriter): void {
    const { isHeldByAll, probe, succession } = this.options
    for (const last of fold.others()) {
      const { doneAt } = fold
      if (!fold.isReleased(last)) {
        if (doneAt === undefined || !isHeldByAll(partition, doneAt)) continue
        fold.release(last)
        this.open.delete(partition)
        probe?.foldReleased?.({ partition: partition.name, last })
        continue
      }
      const releasedAt = fold.releasedAt(last)
      if (releasedAt === undefined || !isHeldByAll(partition, releasedAt)) continue
      if (partition.replicas().some(({ replica }) => isUpTo(replica, last))) continue
      if (this.isUnnamed(partition, last)) succession.ended(partition, last)
    }
  }

  /**
   * Whether a complete scan has found no grant to the retired server. One scan suffices, because no new grants are
   * made to it once its fold has begun.
   */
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

/** Yields, for each row with grants, whether it grants rights to a replica of the retired server. */
function* rowsThatName(partition: Partition, last: ReplicaId): IterableIterator<boolean> {
  const receiver = (replica: ReplicaId) => isUpTo(replica, last)
  for (const row of rowsWithGrants(partition, { receiver }))
    yield row !== undefined && partition.table.counters.receivers(row).some(receiver)
}
