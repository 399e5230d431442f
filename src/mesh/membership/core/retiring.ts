/**
 * Retirement removes a lost server for good, and passes its rights to a successor. It resembles the flush that precedes a view
 * change in virtual synchrony (Birman, Schiper and Stephenson, "Lightweight Causal and Atomic Group Multicast"): the survivors
 * first agree on which of its writes count. A majority cannot decide that, because any member may hold a later grant and have
 * spent it. So every member reports, and Raft only orders the steps:
 *
 * 1. *Fenced.* Members refuse the server's links, and report how many of its writes they hold. They merge none beyond the highest
 *    report. The standing report of a stopped member serves as its own, unless it would add writes.
 * 2. *Taken.* The highest reports are final, and one successor for each partition folds the server's cells into its own. If the
 *    only holder of the last writes is lost first, all members report again. A lost successor is retired in turn.
 * 3. *Over.* Every member holds the fold, and no cell names the server any more.
 *
 * docs/internals/garbage-collection.md describes the protocol.
 */

import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { isUpTo } from '../../../state/model/fold.js'
import type { HeldRow } from './host-entry.js'
import type { HeldPortion, Holding, Portion, Retirement } from './retirement.js'

/** A member of the mesh as this server sees it. */
export interface SeenMember {
  readonly replica: ReplicaId
  readonly isAlive: boolean
  /** It has a disk, and is not disposable. */
  readonly isLasting: boolean
  /** Keepers, and after them voters, are the servers that stay up and that have the fewest players to disturb. */
  readonly keeper?: 'keeping' | 'handing-over' | undefined
  readonly mayVote?: boolean
  /** It may not know all members yet. */
  readonly isLoading?: boolean
  /** It expects to be stopped without holding anybody up. */
  readonly usesStandingReports?: boolean
  /** All that it holds, if it has stopped cleanly and has not run since. */
  readonly standing?: Holding | undefined
}

export interface SeenMesh {
  readonly self: string
  /** All that belong to the mesh, this server included. */
  readonly members: ReadonlyMap<string, SeenMember>
  /** The voters of the Raft group, which are members even if their member cells have not arrived. */
  readonly voters?: readonly string[]
  /** Whether the server was a member and has left the mesh permanently. */
  hasLeft(server: string): boolean
  /** The latest replica of a server whose member cell is here. */
  lastReplicaOf?(server: string): ReplicaId | undefined
  /** The partitions of the worlds that a retired server has hosted. */
  worldsOf?(last: ReplicaId): readonly string[]
  hostsHere?(partition: string): boolean
  /** Whether this server has a replica's writes up to that number, or the fold that has replaced them. */
  holdsHere?(partition: string, row: HeldRow): boolean
  /** Whether this server has a replica's writes beyond that number, and no fold has replaced them. */
  exceedsHere?(partition: string, row: HeldRow): boolean
}

/** The next step that this server takes in another server's retirement. */
export type RetirementStep =
  /** Report which of the retired server's writes are in the local journal. */
  | { readonly do: 'report' }
  /** Fix the final sequence numbers and the successors. `passesStopped` means that this relies on standing reports. */
  | { readonly do: 'reclaim'; readonly portions: readonly Portion[]; readonly passesStopped: boolean }
  /**
   * No remaining member has reported the last writes that members may merge, or a report names a replica that its member has
   * forgotten, so all of them must report again. After a reclaim, `lostIn` names the partitions of those writes.
   */
  | { readonly do: 'report-again'; readonly lostIn?: readonly string[] }

/** The server that has to fold a portion now. */
export interface Heir {
  readonly server: string
  /** The retired successors on the way to it. Their folds must begin first, because they may have begun to fold the portion. */
  readonly after: readonly ReplicaId[]
}

type Report = readonly [member: string, report: Holding]

/**
 * The pure core of retirement: it derives this server's next step from the retirement entries in the strong keys
 * (docs/internals/garbage-collection.md). All servers read the same entries, and a step is written with a
 * compare-and-set on the entries that it was derived from (invariants F6, F7).
 */
export class Retiring {
  constructor(
    /** The retirements by server. Those that are over may be left out. */
    readonly entries: ReadonlyMap<string, Retirement>,
    /** The reports, by retired server and then by reporting member. */
    readonly holdings: ReadonlyMap<string, ReadonlyMap<string, Holding>>,
  ) {}

  /** Whether the replica's writes up to sequence number `to` may be merged (invariant F7). */
  takes(partition: string, replica: ReplicaId, to: number): boolean {
    const server = serverOfReplica(replica)
    const entry = this.entries.get(server)
    if (entry === undefined || !isUpTo(replica, entry.last)) return true
    if (entry.phase === 'over') return false
    const portions =
      entry.phase === 'taken' ? [entry.portions] : this.reports(server).map(([, { portions }]) => portions)
    return portions.some((some) => to <= numberIn(some, partition, replica))
  }

  /** See `GoneServers.finalNumber`. */
  finalNumber(partition: string, replica: ReplicaId): number {
    const entry = this.entries.get(serverOfReplica(replica))
    const isFixed = entry?.phase === 'taken' && isUpTo(replica, entry.last)
    return isFixed ? numberIn(entry.portions, partition, replica) : Number.POSITIVE_INFINITY
  }

  /**
   * The members that have yet to report on a fenced server, including those that only another report names. A standing
   * report serves instead, unless it has writes or a world of the server that no running member has reported.
   */
  missing(server: string, mesh: SeenMesh): string[] {
    return this.unreported(server, mesh).filter((member) => {
      const standing = mesh.members.get(member)?.standing
      return (
        standing === undefined ||
        this.addsWrites(server, standing, mesh) ||
        this.addsWorld(server, standing, mesh)
      )
    })
  }

  private addsWorld(server: string, { portions }: Holding, mesh: SeenMesh): boolean {
    const isReported = (world: string) =>
      this.present(server, mesh).some(([, report]) => portionIn(report.portions, world))
    return (mesh.worldsOf?.(this.entries.get(server)!.last) ?? []).some(
      (world) => rowsIn(portions, world).length > 0 && !isReported(world),
    )
  }

  private unreported(server: string, mesh: SeenMesh): string[] {
    const awaited = new Set([...this.named(server), ...(mesh.voters ?? [])])
    for (const [member, { standing }] of mesh.members) {
      awaited.add(member)
      for (const other of standing?.knows ?? []) awaited.add(other)
    }
    const unreported = [...awaited].filter(
      (one) => !mesh.hasLeft(one) && !this.hasReported(server, one, mesh),
    )
    if (this.hasReturnedUnseen(server, mesh)) unreported.push(server)
    return unreported.sort()
  }

  /**
   * Whether a member knows a later replica of the retired name, whose member cell has yet to arrive here. That replica may have
   * claimed the rights. No report names a server that has left, so the name cannot mean the retired replica.
   */
  private hasReturnedUnseen(server: string, mesh: SeenMesh): boolean {
    const { last } = this.entries.get(server)!
    if (!mesh.hasLeft(server) || (mesh.lastReplicaOf?.(server) ?? last) > last) return false
    const isLater = ({ replica }: HeldRow) => replica > last && serverOfReplica(replica) === server
    const hasLater = ({ standing }: SeenMember) => standing?.portions.some(({ rows }) => rows.some(isLater))
    return (
      this.present(server, mesh).some(([, { knows }]) => knows.includes(server)) ||
      [...mesh.members.values()].some(hasLater)
    )
  }

  private named(server: string): Set<string> {
    const named = new Set<string>()
    for (const [, { knows }] of this.reports(server)) for (const other of knows) named.add(other)
    return named
  }

  /**
   * The members that this server's report has to name, those first that the others are least likely to know. If every report
   * named all of them, the reports of a large mesh would grow with the square of its size.
   */
  toName(server: string, mesh: SeenMesh): string[] {
    const named = this.named(server)
    // A later replica of the retired name is awaited only while a present report names it, so each report does.
    const unnamed = [...mesh.members.keys()].filter((member) => member === server || !named.has(member))
    // Other reports rely on the names in the one that this replaces.
    const before = this.holdings.get(server)?.get(mesh.self)?.knows ?? []
    return [...new Set([...before, ...unnamed])]
      .filter((member) => !mesh.hasLeft(member))
      .sort((left, right) => Number(isAlive(left, mesh)) - Number(isAlive(right, mesh)))
  }

  /** Whether a report has writes of the fenced server beyond those that the remaining members have reported. */
  private addsWrites(server: string, { portions }: Holding, mesh: SeenMesh): boolean {
    const { before, last } = this.entries.get(server)!
    const reports = this.present(server, mesh)
    const isReported = (partition: string, row: HeldRow) =>
      reports.some(([, report]) => covers(report, partition, row))
    return portions.some(({ partition, rows }) =>
      rows.some((row) => isUpTo(row.replica, last) && row.replica > before && !isReported(partition, row)),
    )
  }

  /**
   * Whether a server that has joined since the reports began may keep its own for later, because it adds nothing and the
   * retirement waits for an absent member anyway. Every short-lived server would otherwise report on every open retirement.
   */
  mayDefer(server: string, own: Holding, mesh: SeenMesh): boolean {
    if (!this.isLatecomer(server, mesh.self) || this.addsWrites(server, own, mesh)) return false
    return this.missing(server, mesh).some((member) => !isAlive(member, mesh))
  }

  /** Whether the member has joined since the reports began. */
  isLatecomer(server: string, member: string): boolean {
    // The report under the retired name may only carry the names of an earlier round.
    const haveBegun = this.reports(server).some(([reporter]) => reporter !== server)
    return haveBegun && !this.named(server).has(member)
  }

  private hasReported(server: string, member: string, mesh: SeenMesh): boolean {
    const report = this.holdings.get(server)?.get(member)
    const seen = mesh.members.get(member)
    // A later incarnation may hold fewer writes than the one that reported.
    return report !== undefined && (seen === undefined || seen.replica === report.replica)
  }

  private reports(server: string): Report[] {
    return [...(this.holdings.get(server) ?? [])]
  }

  /** The reports that still stand for what their members hold. */
  private present(server: string, mesh: SeenMesh): Report[] {
    return this.reports(server).filter(([member]) => this.isPresent(server, member, mesh))
  }

  private isPresent(server: string, member: string, mesh: SeenMesh): boolean {
    return !mesh.hasLeft(member) && this.hasReported(server, member, mesh)
  }

  next(server: string, mesh: SeenMesh): RetirementStep | undefined {
    const entry = this.entries.get(server)
    if (entry?.phase === 'taken') {
      if (this.hasOverstated(server, entry, mesh)) return { do: 'report' }
      const lostIn = this.lostPartitions(server, entry, mesh)
      return lostIn.length > 0 ? { do: 'report-again', lostIn } : undefined
    }
    // The report of a server that is leaving would not count, and could only cause another round.
    if (entry?.phase !== 'fenced' || mesh.hasLeft(mesh.self)) return undefined
    if (!this.hasReported(server, mesh.self, mesh))
      return { do: this.mayDiscard(server, mesh.self, mesh) ? 'report' : 'report-again' }
    // This server has lost the member cell on which its report rests, and perhaps nobody else has it.
    const { knows } = this.holdings.get(server)!.get(mesh.self)!
    if (knows.includes(server) && this.hasReturnedUnseen(server, mesh)) return { do: 'report-again' }
    // A server that is loading may know no other member, and would take its own empty report for all of them.
    const mayPropose = (member: string) => isAlive(member, mesh) && !mesh.members.get(member)?.isLoading
    if (!mayPropose(mesh.self)) return undefined
    // Only the first of the others by name proposes the reclaim. If it fails, the next one does.
    const present = this.present(server, mesh)
    if (present.some(([member]) => member < mesh.self && mayPropose(member))) return undefined
    if (this.missing(server, mesh).length > 0) return undefined
    const lapsed = this.reports(server).filter(([member]) => !this.isPresent(server, member, mesh))
    if (!lapsed.every(([member]) => this.mayDiscard(server, member, mesh))) return { do: 'report-again' }
    const passesStopped = this.unreported(server, mesh).length > 0
    return { do: 'reclaim', portions: this.portion(server, present, mesh), passesStopped }
  }

  /**
   * Whether the retirement can do without the report of a member that has left or lost its state. Members go on merging up to
   * the highest report after they have sent their own, so only new reports can tell who holds the writes that this one adds.
   */
  private mayDiscard(server: string, member: string, mesh: SeenMesh): boolean {
    const report = this.holdings.get(server)?.get(member)
    return report === undefined || !this.addsWrites(server, report, mesh)
  }

  private portion(server: string, present: readonly Report[], mesh: SeenMesh): Portion[] {
    const { last, portions } = this.entries.get(server)!
    const partitions = new Set(
      present.flatMap(([, { portions }]) => portions.map(({ partition }) => partition)),
    )
    for (const { partition } of portions) partitions.add(partition)
    for (const { portion } of this.wards(server)) partitions.add(portion.partition)
    return [...partitions].sort().map((partition) => {
      const before = portions.find((portion) => portion.partition === partition)
      const folded = before ? foldedRows(before, last, present, mesh) : []
      const numbers = new Map(folded.map(({ number, replica }) => [replica, number]))
      for (const [, { portions }] of present)
        for (const row of rowsIn(portions, partition))
          numbers.set(row.replica, Math.max(row.number, numbers.get(row.replica) ?? 0))
      const rows = [...numbers].sort(byName).map(([replica, number]) => ({ replica, number }))
      // Keep a successor that was chosen earlier, because it may have begun the fold. If the job has since passed to a
      // later server of this very name, whoever folds that one continues it.
      if (before && !this.successionOf(before).after.includes(last)) return { ...before, rows }
      const [successor, { replica: chosenAs }] = this.successor(partition, present, mesh)
      return { partition, successor, chosenAs, rows, isDone: false }
    })
  }

  /**
   * Picks a successor, preferring a member that is alive, is lasting, can begin at once, is a keeper, may vote, stays up, and
   * holds the most writes of the retired server, in that order. While there are withdrawals to inherit, keepers come last
   * instead, because they may have no game to take compensated items back from a player. Voting then counts neither way: a
   * voter may have no game either, but a non-voter is often off, and would keep the inherited rights out of reach.
   */
  private successor(partition: string, present: readonly Report[], mesh: SeenMesh): Report {
    const needsGame = present.some(([, { portions }]) => portionIn(portions, partition)?.needsGame)
    const worth = ([member, { portions }]: Report) => {
      const seen = mesh.members.get(member)
      const known = rowsIn(portions, partition).reduce((sum, { number }) => sum + number, 0)
      // A retired server that has returned is still waiting for the reclaim of its own former replicas.
      const isFree = !this.isOpen(member)
      const canBegin = !portionIn(portions, partition)?.hasFormers
      const byRole = needsGame ? [!seen?.keeper] : [seen?.keeper === 'keeping', seen?.mayVote]
      const merits = [
        seen?.isAlive,
        isFree,
        seen?.isLasting !== false,
        canBegin,
        ...byRole,
        !seen?.usesStandingReports,
      ]
      return [...merits.map((merit) => Number(merit === true)), known]
    }
    const hosts = present.filter(([, { portions }]) => portionIn(portions, partition))
    const ranked = (hosts.length > 0 ? hosts : present).toSorted((left, right) => {
      const [a, b] = [worth(left), worth(right)]
      const place = a.findIndex((value, at) => value !== b[at])
      return place < 0 ? byName(left, right) : b[place]! - a[place]!
    })
    return ranked[0]!
  }

  private isOpen(server: string): boolean {
    const phase = this.entries.get(server)?.phase
    return phase !== undefined && phase !== 'over'
  }

  /**
   * Whether a successor may be waiting for writes that this server has reported and no longer holds, because it has dropped the
   * world, or runs from a backup as the same replica. A report may fall once the final numbers are fixed.
   *
   * A backup may also have merged later writes from an overlooked server before it learned of the retirement again. It can then
   * offer only deltas that the successor must refuse, and says so with a report beyond the final number.
   */
  private hasOverstated(server: string, entry: Retirement, mesh: SeenMesh): boolean {
    if (!this.hasReported(server, mesh.self, mesh)) return false
    const { portions } = this.holdings.get(server)!.get(mesh.self)!
    const lacks = (partition: string, row: HeldRow) =>
      numberIn(portions, partition, row.replica) >= row.number && mesh.holdsHere?.(partition, row) === false
    const exceeds = (partition: string, row: HeldRow) =>
      numberIn(portions, partition, row.replica) === row.number && mesh.exceedsHere?.(partition, row) === true
    return entry.portions.some(
      ({ isDone, partition, rows }) =>
        !isDone && rows.some((row) => lacks(partition, row) || exceeds(partition, row)),
    )
  }

  /** The partitions in which this server has to fold writes that it lacks, and that no remaining member reports holding. */
  private lostPartitions(server: string, entry: Retirement, mesh: SeenMesh): string[] {
    const isReported = (partition: string, row: HeldRow) =>
      this.present(server, mesh).some(([member, report]) =>
        // A stopped member cannot lower its report, so its standing one must agree.
        [report, mesh.members.get(member)?.standing ?? report].every((one) => canSupply(one, partition, row)),
      )
    const isLost = (portion: Portion) => {
      const { isDone, isSettled, partition, rows } = portion
      const heir = this.heirOf(portion)
      if (isDone || heir?.server !== mesh.self) return false
      // A successor may drop the world of a settled portion. Its fold can still be lost, with its disk or to a restore.
      if (isSettled && heir.after.length === 0 && !mesh.hostsHere?.(partition)) return false
      return !rows.every((row) => mesh.holdsHere?.(partition, row) || isReported(partition, row))
    }
    return entry.portions.filter(isLost).map(({ partition }) => partition)
  }

  /**
   * Returns the server that is now responsible for folding a portion. If the successor has been retired too, its own
   * successor in that partition inherits the job, and there is none until that one is chosen.
   */
  heirOf(portion: Portion): Heir | undefined {
    const { after, server } = this.successionOf(portion)
    return server === undefined ? undefined : { server, after }
  }

  private successionOf(first: Portion): { server: string | undefined; after: ReplicaId[] } {
    const after: ReplicaId[] = []
    for (let portion: Portion | undefined = first; portion !== undefined; ) {
      const entry = this.retirementOfSuccessor(portion)
      if (entry === undefined) return { server: portion.successor, after }
      if (after.includes(entry.last)) break
      after.push(entry.last)
      portion = entry.portions.find(({ partition }) => partition === first.partition)
    }
    return { server: undefined, after }
  }

  /** The successor was a member when it was chosen, so a retirement that is over concerned an earlier server of its name. */
  private retirementOfSuccessor({ chosenAs, successor }: Portion): Retirement | undefined {
    const entry = this.isOpen(successor) ? this.entries.get(successor) : undefined
    return entry && (chosenAs === undefined || chosenAs <= entry.last) ? entry : undefined
  }

  /** The open portions of other retirements that a retired server was to fold, itself or as the heir of their successors. */
  private wards(server: string): { readonly entry: Retirement; readonly portion: Portion }[] {
    const { last } = this.entries.get(server)!
    return [...this.entries.values()].flatMap((entry) =>
      entry.portions.flatMap((portion) =>
        entry.last !== last && !portion.isDone && this.successionOf(portion).after.includes(last)
          ? [{ entry, portion }]
          : [],
      ),
    )
  }

  /**
   * The writes that an heir must hold before it folds a portion, or undefined while they are not fixed. They include those
   * of the servers that the retired one may have begun to fold, because its fold continues theirs.
   */
  toHold(server: string, { partition, rows }: Portion): HeldRow[] | undefined {
    const wards = this.wards(server).filter(({ portion }) => portion.partition === partition)
    if (wards.some(({ entry }) => entry.phase !== 'taken')) return undefined
    return [...rows, ...wards.flatMap(({ portion }) => portion.rows)]
  }

  /** A portion may end only after all the portions that its server was to fold as a successor. */
  mayEnd(server: string, partition: string): boolean {
    return !this.wards(server).some(({ portion }) => portion.partition === partition)
  }
}

/**
 * Returns the entry that fences a server. If the retirement of an earlier server of that name is still open, this extends
 * it. Its unfinished portions keep their successors, and the caller must delete its reports.
 */
export function fencedEntry(last: ReplicaId, by: string, earlier: Retirement | undefined): Retirement {
  if (earlier === undefined || earlier.phase === 'over')
    return { last, by, phase: 'fenced', before: earlier?.last ?? '', portions: [] }
  const portions = earlier.portions
    .filter(({ isDone }) => !isDone)
    .map((portion) => ({ ...portion, isSettled: false }))
  return { last, by, phase: 'fenced', before: earlier.before, portions }
}

/**
 * Returns the fenced entry with a later replica of the retired name as the successor wherever that one has claimed the rights, or
 * undefined if there is nothing to add. Any other heir would get them a second time. A reclaim keeps a successor
 * that it finds in the entry.
 */
export function withClaimants(
  entry: Retirement,
  partitions: Iterable<string>,
  claimantIn: (partition: string) => ReplicaId | undefined,
): Retirement | undefined {
  if (entry.phase !== 'fenced') return undefined
  const added = [...partitions].flatMap((partition) => {
    const chosenAs = portionIn(entry.portions, partition) ? undefined : claimantIn(partition)
    return chosenAs
      ? [{ partition, successor: serverOfReplica(chosenAs), chosenAs, rows: [], isDone: false }]
      : []
  })
  return added.length > 0 ? { ...entry, portions: [...entry.portions, ...added] } : undefined
}

/**
 * Returns the entry with updated portions. A finished retirement keeps only the final sequence numbers, from which a
 * returning server can tell which of its writes were never replicated.
 */
export function withPortions(entry: Retirement, portions: readonly Portion[]): Retirement {
  if (portions.some(({ isDone }) => !isDone)) return { ...entry, phase: 'taken', portions }
  const { last } = entry
  const left = portions.flatMap(({ partition, rows }) => {
    const number = numberIn([{ partition, rows }], partition, last)
    return number > 0 ? [{ partition, successor: '', rows: [{ replica: last, number }], isDone: true }] : []
  })
  return { ...entry, phase: 'over', portions: left }
}

/** Whether a member that has left this standing report holds writes of a retired server, in any partition. */
export function hasMet({ portions }: Holding, { before, last }: Retirement): boolean {
  return portions.some(({ rows }) => rows.some(({ replica }) => isUpTo(replica, last) && replica > before))
}

/**
 * The final numbers of a portion that must outlast a new round, although nobody reports the writes of a released fold. A returning
 * server needs the last replica's to list its unsent writes. If the fold is lost, an heir needs those of which stopped members hold writes.
 */
function foldedRows(
  portion: Portion,
  last: ReplicaId,
  present: readonly Report[],
  mesh: SeenMesh,
): HeldRow[] {
  const { isDone, partition, rows } = portion
  const stopped = [...mesh.members.values()].flatMap(({ standing }) => standing ?? [])
  const isNeeded = (replica: ReplicaId) =>
    replica === last || stopped.some(({ portions }) => numberIn(portions, partition, replica) > 0)
  const isFolded = (replica: ReplicaId) =>
    isDone || present.some(([, { portions }]) => hasReleased(portions, partition, replica))
  return rows.filter(({ replica }) => isFolded(replica) && isNeeded(replica))
}

/** Whether a report has a replica's writes up to that number, or the fold that has replaced them. */
function covers({ portions }: Holding, partition: string, { number, replica }: HeldRow): boolean {
  return hasReleased(portions, partition, replica) || numberIn(portions, partition, replica) >= number
}

/** Like `covers`, but a holder of later writes does not count, since those have overwritten cells of the final state. */
function canSupply({ portions }: Holding, partition: string, { number, replica }: HeldRow): boolean {
  return hasReleased(portions, partition, replica) || numberIn(portions, partition, replica) === number
}

function hasReleased(portions: readonly HeldPortion[], partition: string, replica: ReplicaId): boolean {
  return replica <= (portionIn(portions, partition)?.released ?? '')
}

function portionIn(portions: readonly HeldPortion[], partition: string): HeldPortion | undefined {
  return portions.find((portion) => portion.partition === partition)
}

export function rowsIn(portions: readonly HeldPortion[], partition: string): readonly HeldRow[] {
  return portionIn(portions, partition)?.rows ?? []
}

export function numberIn(portions: readonly HeldPortion[], partition: string, replica: ReplicaId): number {
  return rowsIn(portions, partition).find((row) => row.replica === replica)?.number ?? 0
}

export function isAlive(member: string, mesh: SeenMesh): boolean {
  return member === mesh.self || mesh.members.get(member)?.isAlive === true
}

function byName([left]: readonly [string, unknown], [right]: readonly [string, unknown]): number {
  return left < right ? -1 : 1
}
