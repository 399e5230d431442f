import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Probe } from '../../base/ports/probe.js'
import type { FoldWriter } from '../../state/gc/fold-writer.js'
import { isOfServer, isUpTo } from '../../state/model/fold.js'
import { rowsWithGrants } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Holding } from './core/retirement.js'

/** A retired server that this server must fold in a partition. */
export interface DueFold {
  readonly last: ReplicaId
  /** Retired successors whose folds must begin first, because they may already have begun to fold this server. */
  readonly after: readonly ReplicaId[]
  /** Whether this server holds all the writes that the fold reclaims. */
  readonly isHeld: () => boolean
}

/** The view of the retirements that the folds need. */
export interface Succession {
  /** What this server is to fold in a partition, in any order. */
  due(partition: Partition): readonly DueFold[]
  /** Whether the fold may be forgotten, although the members with these standing reports do not hold it. */
  mayEnd(partition: Partition, last: ReplicaId, stopped: readonly Holding[]): boolean
  /** How often a portion has been reopened for a late loan, which a scan from before may have missed. */
  reopenings(): number
  /** Reports that no server holds or refers to a cell of the retired server in the partition any more. */
  ended(partition: Partition, last: ReplicaId, passesStopped: boolean): void
  /** Reports that no running server holds such a cell, while stopped members still need the fold. */
  settled(partition: Partition, last: ReplicaId): void
  /** Reports that a server which no longer hosts the partition has a cell there that names the retired one. */
  namedBy(partition: Partition, last: ReplicaId, grantor: string): void
  /** The replicas that began with the last restores of the whole mesh, newest first. */
  restores(): readonly ReplicaId[]
}

export interface RetirementFoldsOptions {
  readonly succession: Succession
  readonly probe?: Probe | undefined
  /** The other known servers that do not durably hold this server's writes up to `number`. */
  readonly lacking: (partition: Partition, number: number) => readonly string[]
  /** The other known servers that may have a grant to the retired one which is not here yet. They must hold the fold by now. */
  readonly unheard: (partition: Partition, last: ReplicaId) => readonly string[]
  /** Servers that host a partition, as far as known, this one included. */
  readonly knownServers: (partition: string) => readonly string[]
  readonly standingReportOf: (server: string) => Holding | undefined
}

/** How many rows one turn scans for references to retired servers. */
const ROWS_PER_TURN = 1_000

/** A scan for grants to the retired servers whose folds could end otherwise. */
interface Search {
  readonly rows: IterableIterator<undefined>
  /** Those for which it has found none so far. */
  readonly unnamed: Set<ReplicaId>
}

/**
 * The folds of retired servers. `FoldDriver` advances them together with the folds of this server's own former
 * replicas.
 */
export class RetirementFolds {
  /** The scan in progress in each partition, which is removed when it ends. */
  private searches = new WeakMap<Partition, Search>()
  /** The retired servers that no cell names. Each is removed once its fold has ended, or cannot end after all. */
  private unnamed = new WeakMap<Partition, ReadonlySet<ReplicaId>>()
  private reopenings = 0

  constructor(private readonly options: RetirementFoldsOptions) {}

  begin(partition: Partition, fold: FoldWriter, mayBegin: () => boolean): void {
    const { probe, succession } = this.options
    const due: DueFold[] = []
    for (const each of succession.due(partition)) {
      // A recovery of the Raft group can bring back a retirement that this server has seen end.
      if (partition.folds.isRetired(each.last)) succession.ended(partition, each.last, false)
      else if (!fold.hasBegun(each.last) && each.isHeld()) due.push(each)
    }
    if (due.length === 0 || !mayBegin()) return
    // The successors on the way have shorter ways themselves, so their folds come first.
    for (const { after, last } of due.sort((left, right) => left.after.length - right.after.length)) {
      if (fold.hasBegun(last) || !after.every((one) => fold.hasBegun(one))) continue
      fold.begin(last, true)
      probe?.foldBegun?.({ partition: partition.name, last })
    }
  }

  /**
   * Whether this server is the heir of an earlier one of its name, and holds its writes. The fold of its former replicas then serves
   * as the reclaim too, since each would otherwise wait for the other.
   */
  inheritsOwnPast(partition: Partition): boolean {
    return this.options.succession
      .due(partition)
      .some(
        ({ after, isHeld, last }) =>
          isOfServer(last, partition.ownReplica.replica) && after.length === 0 && isHeld(),
      )
  }

  /** Releases completed folds, and reports those that have ended everywhere or are settled. */
  end(partition: Partition, fold: FoldWriter): void {
    const { probe, standingReportOf, succession, unheard } = this.options
    for (const last of fold.others()) {
      if (fold.isReleased(last) || !this.stoppedWithout(partition, fold.doneAt(last))) continue
      const doneAt = fold.doneAt(last)!
      fold.release(last)
      probe?.foldReleased?.({ partition: partition.name, last, doneAt })
    }
    const ending = new Map<ReplicaId, readonly Holding[]>()
    for (const { last } of succession.due(partition)) {
      const stopped = this.stoppedWithout(partition, fold.releasedAt(last))
      if (!stopped || partition.replicas().some(({ replica }) => isUpTo(replica, last))) continue
      if (succession.mayEnd(partition, last, stopped)) {
        const awaited = unheard(partition, last)
        if (awaited.length === 0) ending.set(last, stopped)
        else if (awaited.every(standingReportOf)) succession.settled(partition, last)
      } else if (stopped.length > 0) succession.settled(partition, last)
    }
    for (const last of this.findUnnamed(partition, [...ending.keys()]))
      succession.ended(partition, last, ending.get(last)!.length > 0)
  }

  /**
   * Returns the standing reports of the servers that lack one of this server's writes, or undefined if a server without such a
   * report lacks it. A stopped member keeps the folded cells until it has the cells that replace them, so a release may pass it.
   */
  private stoppedWithout(partition: Partition, number: number | undefined): Holding[] | undefined {
    if (number === undefined) return undefined
    const reports = this.options.lacking(partition, number).map(this.options.standingReportOf)
    return reports.every((report) => report !== undefined) ? reports : undefined
  }

  /**
   * Returns those of the retired servers to which a complete scan has found no grant. One scan suffices, because an heir merges
   * no further one after its release unless it reopens the portion.
   */
  private findUnnamed(partition: Partition, retired: readonly ReplicaId[]): ReplicaId[] {
    this.forgetOutdatedScans()
    const known = retired.filter((last) => this.unnamed.get(partition)?.has(last))
    const open = retired.filter((last) => !known.includes(last))
    const onGrant = (last: ReplicaId, writer: ReplicaId) => this.foundGrant(partition, last, writer)
    const search =
      open.length > 0 ? (this.searches.get(partition) ?? searchFor(partition, open, onGrant)) : undefined
    const isOver = search === undefined || advance(search)
    if (isOver) this.searches.delete(partition)
    else this.searches.set(partition, search)
    if (isOver) known.push(...open.filter((last) => search?.unnamed.has(last)))
    this.unnamed.set(partition, new Set(known))
    return known
  }

  private forgetOutdatedScans(): void {
    const reopenings = this.options.succession.reopenings()
    if (reopenings === this.reopenings) return
    this.reopenings = reopenings
    this.searches = new WeakMap()
    this.unnamed = new WeakMap()
  }

  /**
   * A running host redirects its grants unasked, and so does the heir of a writer that is gone. A member may have stopped between
   * dropping the retired server's cells and redirecting its grants, and its report then shows no sign of that server.
   */
  private foundGrant(partition: Partition, last: ReplicaId, writer: ReplicaId): void {
    const { knownServers, standingReportOf, succession } = this.options
    const grantor = serverOfReplica(writer)
    if (partition.folds.gone.has(writer)) return
    if (!succession.due(partition).some((due) => due.last === last)) return
    if (standingReportOf(grantor)) succession.settled(partition, last)
    else if (!knownServers(partition.name).includes(grantor)) succession.namedBy(partition, last, grantor)
  }
}

function searchFor(
  partition: Partition,
  retired: readonly ReplicaId[],
  onGrant: (last: ReplicaId, writer: ReplicaId) => void,
): Search {
  const { table } = partition
  const unnamed = new Set(retired)
  const receiver = (replica: ReplicaId) => retired.some((last) => isUpTo(replica, last))
  function* rows(): IterableIterator<undefined> {
    for (const row of rowsWithGrants(partition, { receiver })) {
      const named = row === undefined ? [] : table.counters.receivers(row)
      for (const last of unnamed) {
        if (!named.some((replica) => isUpTo(replica, last))) continue
        unnamed.delete(last)
        onGrant(last, partition.replicaAt(table.replicaOf(row!)))
      }
      if (unnamed.size === 0) return
      yield
    }
  }
  return { rows: rows(), unnamed }
}

/** Returns whether the search has ended. */
function advance({ rows }: Search): boolean {
  for (let left = ROWS_PER_TURN; left > 0; left--) if (rows.next().done) return true
  return false
}
