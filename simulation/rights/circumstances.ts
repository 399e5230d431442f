import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import type { Operation } from '../../src/consensus/kv/commands.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { Books, MoveKind, Moves } from './books.js'
import { OCCASIONAL } from './history.js'
import type { Oversight } from './oversights.js'
import { forgottenReclaims, Proposals, reclaimsIn } from './proposals.js'
import { Redirects } from './redirects.js'
import { RivalFolds } from './rival-folds.js'
import type { Server } from './server.js'
import type { StrongLog } from './strong-log.js'

/** Something unusual that has happened in a history. excuses.ts says which of them explain a failure. */
export type Circumstance =
  | 'retirement'
  | 'restore'
  | 'standing-report'
  | 'claim-given-back'
  | 'unnoticed-restore'
  | 'diverged-copies'
  | 'unknown-holder'
  | 'outdated-report'
  | 'claim-and-retirement'
  | 'lost-reclaim'
  | 'lost-fold'
  | 'only-newcomers'
  | 'recovery'
  | 'lost-log'

/** What a server has been told during its run. */
interface Told {
  /** The members that each peer knew at its first report, less those that it has since lost with its disk. */
  readonly members: Map<string, { readonly by: ReplicaId; readonly known: readonly ReplicaId[] }>
  /** Each peer's latest version vector. */
  readonly vectors: Map<string, ReadonlyMap<ReplicaId, number>>
  retirementsAt: number
  /** Whether any peer has reported a write of this replica. */
  isKnown?: boolean
}

/** A claim or a fold of the replicas up to `last`, with the other servers that its maker has heard of. */
interface Circle {
  readonly by: ReplicaId
  readonly last: ReplicaId
  readonly names: readonly string[]
}

/**
 * Watches a history from outside. It keeps its own record of what each server was told, so that a server which ignores what it
 * could have known earns no excuse.
 */
export class Circumstances {
  readonly found = new Set<Circumstance>()
  /** At most a few for each step. */
  readonly oversights: Oversight<Circumstance>[] = []
  readonly redirects = new Redirects()
  private readonly proposals: Proposals
  private readonly rivalFolds: RivalFolds
  /** The replica of each stop with a standing report. */
  private readonly reporters: ReplicaId[] = []
  /** The last replica of each retirement. */
  private readonly fences: ReplicaId[] = []
  /** One for each claim or fold of a server's own past. */
  private readonly claims: { readonly by: ReplicaId; readonly former: ReplicaId }[] = []
  /** For each retirement's last replica, the write with which its latest heir has completed the fold. */
  private readonly reclaims = new Map<ReplicaId, { readonly heir: ReplicaId; readonly number: number }>()
  /** One for each claim or fold. */
  private readonly circles = { ofClaimants: [] as Circle[], ofHeirs: [] as Circle[] }
  /** The moves that the folds of each replica carry. */
  private readonly folded = new Map<ReplicaId, Moves>()
  /** The replicas whose cells those folds have taken in. */
  private readonly foldedReplicas = new Map<ReplicaId, ReplicaId[]>()
  private readonly told = new WeakMap<Server, Told>()
  /** The replicas that have ended their first load without hearing of another member. There is at most one for each step. */
  private readonly loadedFromNewcomers = new Set<ReplicaId>()
  /** The replicas that have asked for rights beside the report of a predecessor of which nobody had told them. At most one for each step. */
  private readonly unsuspecting = new Set<ReplicaId>()

  constructor(
    private readonly servers: () => readonly Server[],
    private readonly books: Books,
    private readonly log: StrongLog,
  ) {
    this.proposals = new Proposals(log)
    this.rivalFolds = new RivalFolds(books)
  }

  /** Whether another server has inherited a replica that was claimed. */
  get hasRivalHeir(): boolean {
    return this.found.has('claim-and-retirement') || this.found.has('only-newcomers')
  }

  isFenced(replica: ReplicaId): boolean {
    return this.fences.some((last) => isUpTo(replica, last))
  }

  /** Whether a replica of this name has been retired, or has inherited from one that has. */
  tookPartInRetirement(name: string): boolean {
    const heirs = this.circles.ofHeirs.map(({ by }) => by)
    return [...this.fences, ...heirs].some((replica) => serverOfReplica(replica) === name)
  }

  /** Whether the server of this name may have come to owe what that replica owed. */
  mayAnswerFor(name: string, replica: ReplicaId): boolean {
    return serverOfReplica(replica) === name || (this.isFenced(replica) && this.tookPartInRetirement(name))
  }

  reported(from: Server, to: Server, retirementsAt: number): void {
    const told: Told = this.told.get(to) ?? { members: new Map(), vectors: new Map(), retirementsAt }
    this.told.set(to, told)
    const before = told.members.get(from.name)
    if (before?.by !== from.replica) {
      const known = before
        ? before.known.filter((member) => from.directory.isMember(serverOfReplica(member)))
        : from.view.otherServers().map((member) => from.view.lastReplicaOf(member)!)
      told.members.set(from.name, { by: from.replica, known })
    }
    told.vectors.set(
      from.name,
      new Map(from.partition.replicas().map(({ known, replica }) => [replica, known])),
    )
    told.isKnown ||= from.partition.known(to.replica) > 0
    told.retirementsAt = Math.max(told.retirementsAt, retirementsAt)
  }

  /** A server asks for rights while a standing report of its name stands. */
  asksBesideReport(at: Server): void {
    const told = [...(this.told.get(at)?.vectors.values() ?? [])].flatMap((vector) => [...vector.keys()])
    const named = [...told, ...at.partition.replicas().map(({ replica }) => replica)]
    const isPredecessor = (replica: ReplicaId) =>
      replica !== at.replica && isUpTo(replica, at.replica) && !at.partitions.gone.has(replica)
    if (!named.some(isPredecessor)) this.unsuspecting.add(at.replica)
  }

  /** A server has ended its first load. */
  admitted(at: Server): void {
    const told = this.told.get(at)
    // Without a report, former writes mean that an earlier load has broken off.
    const seemsAlone = told
      ? membersIn(told).every((member) => serverOfReplica(member) === at.name)
      : at.partition.replicas().every(({ replica }) => replica === at.replica)
    if (seemsAlone) this.loadedFromNewcomers.add(at.replica)
  }

  /** Such a replica restarts like a lone server, and not like one whose load has broken off, so it needs no report. */
  started(at: Server): void {
    if (at.wasAdmitted && this.loadedFromNewcomers.has(at.replica) && at.directory.members().size === 1)
      this.told.set(at, { members: new Map(), vectors: new Map(), retirementsAt: 0 })
  }

  stopped({ replica }: Server): void {
    this.reporters.push(replica)
    this.found.add('standing-report')
  }

  fenced(last: ReplicaId): void {
    this.fences.push(last)
    this.found.add('retirement')
  }

  /** A server has claimed the rights of `last`, has settled a withdrawal of it, or has begun to fold it. */
  reclaimed(at: Server, last: ReplicaId): void {
    const isHeir = at.partitions.gone.has(last) || serverOfReplica(last) !== at.name
    this.findOverlooked(at, isHeir ? last : at.replica, isHeir)
    this.findSeparateCircles(at, last, isHeir)
    const told = this.told.get(at)
    if (serverOfReplica(last) !== at.name) this.findContest(at, last)
    else if (!isHeir && told?.isKnown && told.retirementsAt <= at.store.revision)
      this.claims.push({ by: at.replica, former: last })
  }

  proposed(at: Server, operations: readonly Operation[]): void {
    this.proposals.note(at, operations)
    // If no member has reported a write, the reclaim ends the retirement without an heir or a fold.
    for (const { last, phase } of reclaimsIn(operations, at))
      if (phase === 'over')
        this.findOverlooked(at, last, true, this.proposals.strangersTo(at, last, this.servers()))
  }

  foldBegun(at: Server, last: ReplicaId): void {
    let moves = this.folded.get(at.replica) ?? 0n
    for (const { known, replica } of at.partition.replicas())
      if (isUpTo(replica, last)) moves |= this.books.upTo(replica, known)
    this.folded.set(at.replica, moves)
    const taken = at.partition.replicas().flatMap(({ replica }) => (isUpTo(replica, last) ? replica : []))
    this.foldedReplicas.set(at.replica, [...(this.foldedReplicas.get(at.replica) ?? []), ...taken])
    this.rivalFolds.note(at, last)
    this.reclaimed(at, last)
  }

  /** A server has confirmed or compensated a provisional withdrawal that `maker` has made. */
  decided(at: Server, maker: ReplicaId): void {
    const isFormer = maker !== at.replica && isUpTo(maker, at.replica)
    if (isFormer && !at.partitions.gone.has(maker)) this.reclaimed(at, maker)
  }

  released({ partitions, replica }: Server, last: ReplicaId, doneAt: number): void {
    if (partitions.gone.has(last)) this.reclaims.set(last, { heir: replica, number: doneAt })
  }

  /** Call it when a disk is lost or replaced, and when a server learns of the end of a retirement. */
  findLostReclaims(): void {
    const servers = this.servers()
    for (const [last, { heir, number }] of this.reclaims) {
      const isOver = servers.some(({ partitions }) => partitions.gone.isRetired(last))
      const isHeld = servers.some(
        ({ partition }) => partition.known(heir) >= number || partition.folds.isReleased(heir),
      )
      if (isOver && !isHeld)
        this.overlooked({
          hole: 'lost-reclaim',
          moves: (books) => books.madeBy((by) => isUpTo(by, last)) | books.upTo(heir, number),
        })
    }
  }

  /** Call it when a disk is lost or replaced. */
  findLostFolds(hasOverdraws: boolean): void {
    for (const { lender } of this.redirects.outlivingTheirFolds(this.servers(), hasOverdraws)) {
      const loans = this.books.madeBy((by) => isUpTo(by, lender), 'grant')
      this.overlooked({ hole: 'lost-fold', moves: () => loans })
    }
  }

  /** The replica's writes now have two branches with the same numbers, and each server sees only one. */
  restoredUnnoticed({ partition, replica }: Server): void {
    const common = this.books.upTo(replica, partition.ownReplica.known)
    // A fold that it has forgotten was the last trace of the moves which it carried.
    const isForgotten = (former: ReplicaId) =>
      this.foldedReplicas.get(replica)?.includes(former) === true && !partition.folds.isFolded(former)
    const ofFolds = (this.folded.get(replica) ?? 0n) & this.books.madeBy(isForgotten)
    const moves = (books: Books) => (books.madeBy((by) => by === replica) & ~common) | ofFolds
    this.overlooked({ hole: 'unnoticed-restore', moves, forgottenMoves: moves, claimant: replica })
  }

  /**
   * Call it before the log falls back to this server's copy. If that forgets the choice of an heir, a claimant or a second heir can
   * get the retired replicas too, and with them all that they had inherited.
   */
  logFallsBack({ store }: Server): void {
    this.found.add('recovery')
    for (const last of forgottenReclaims(this.log, store.revision)) {
      const moves = (books: Books) => {
        const retired = books.madeBy((by) => isUpTo(by, last)) | books.lentTo((to) => isUpTo(to, last))
        return [...this.folded].reduce(
          (all, [by, folded]) => (isUpTo(by, last) ? all | folded : all),
          retired,
        )
      }
      this.overlooked({
        hole: 'lost-log',
        moves,
        repeatedDeposits: moves,
        repeatedWithdrawals: moves,
        carriedTwice: () => moves(this.books),
      })
    }
  }

  /** Call it once the mesh has healed. */
  findDivergedCopies(): void {
    if (!this.found.has('unnoticed-restore')) return
    const copies = this.servers().flatMap(({ partition }) => partition.replicas())
    const haveDiverged = copies.some(({ checksum, known, replica }) =>
      copies.some(
        (other) => other.replica === replica && other.known === known && other.checksum !== checksum,
      ),
    )
    if (haveDiverged) this.found.add('diverged-copies')
  }

  /** Nobody can tell a claimant of a retirement if neither it nor its peers have the member cell of any server that takes part in that. */
  private findSeparateCircles(at: Server, last: ReplicaId, isHeir: boolean): void {
    const { ofClaimants, ofHeirs } = this.circles
    const told = this.told.get(at)
    if (isHeir) {
      const reporters = at.records.reports.get(serverOfReplica(last))?.keys() ?? []
      ofHeirs.push({ by: at.replica, last, names: [at.name, ...reporters] })
    } else if (told && told.retirementsAt <= at.store.revision) {
      const heardOf = membersIn(told)
        .map(serverOfReplica)
        .filter((name) => name !== at.name)
      ofClaimants.push({
        by: at.replica,
        last,
        names: [...heardOf, ...told.vectors.keys(), ...at.view.otherServers()],
      })
    }
    for (const claim of ofClaimants)
      for (const fold of ofHeirs) if (areApart(claim, fold)) this.overlookedClaim('only-newcomers', claim.by)
  }

  private overlooked(oversight: Oversight<Circumstance>): void {
    this.found.add(oversight.hole)
    this.oversights.push(oversight)
  }

  /**
   * The heir gets the claimed rights too, and settles the former replicas' provisional withdrawals a second time.
   * If the claimant also folds those replicas, a loan or a withdrawal that both folds carry counts twice,
   * and both servers inherit what those replicas had borrowed. A server that inherits both folds writes such a loan twice.
   */
  private overlookedClaim(hole: Circumstance, claimant: ReplicaId): void {
    const isFormer = (by: ReplicaId) => by !== claimant && isUpTo(by, claimant)
    const foldedByBoth = (books: Books, kind: MoveKind) => {
      const ofHeirs = this.circles.ofHeirs.reduce((all, { by }) => all | (this.folded.get(by) ?? 0n), 0n)
      return books.madeBy(isFormer, kind) & (this.folded.get(claimant) ?? 0n) & ofHeirs
    }
    // An earlier retirement, of which the claimant has folded nothing, has passed its loans to another name.
    const isPassedOn = (borrower: ReplicaId) =>
      this.circles.ofHeirs.some(
        ({ by, last }) =>
          isUpTo(borrower, last) &&
          !isFormer(by) &&
          !this.foldedReplicas.get(claimant)?.some((replica) => isUpTo(replica, last)),
      )
    const borrowed = (books: Books) =>
      this.folded.has(claimant) ? books.lentTo((to) => isFormer(to) && !isPassedOn(to)) : 0n
    this.overlooked({
      hole,
      claimant,
      moves: (books) => books.madeBy(isFormer, 'overdraw') | foldedByBoth(books, 'grant') | borrowed(books),
      repeatedWithdrawals: (books) => foldedByBoth(books, 'withdraw'),
      carriedTwice: (holder) => this.rivalFolds.carriedTwice(claimant, holder),
    })
  }

  private findOverlooked(at: Server, last: ReplicaId, isHeir: boolean, holders = this.servers()): void {
    const { partition } = at
    for (const holder of holders) {
      for (const { known, replica } of holder.partition.replicas()) {
        if (!isUpTo(replica, last)) continue
        if (known <= partition.known(replica) || partition.folds.isReleased(replica)) continue
        const reason = isHeir ? this.whyHeirLacks(at, holder, replica) : this.whyLacks(at, holder, replica)
        const lacked = this.books.upTo(replica, known) & ~this.books.upTo(replica, partition.known(replica))
        if (reason) this.overlooked({ hole: reason, moves: () => lacked })
        else if (this.isBehindReport(holder, at)) {
          // A replica that knows of its predecessor must not have borrowed.
          const loans = this.books.lentTo((to) => to === holder.replica && !this.unsuspecting.has(to))
          this.overlooked({ hole: 'unknown-holder', moves: () => lacked & ~loans })
        }
      }
    }
  }

  /** Whether the holder is a new replica, in whose name the standing report of an earlier one may have spoken. */
  private isBehindReport({ name, replica }: Server, at: Server): boolean {
    const hasReplacedEntry = at.records.standing.get(name)?.replica === replica
    if (name === OCCASIONAL || hasReplacedEntry) return false
    return this.reporters.some((by) => by !== replica && isUpTo(by, replica))
  }

  private whyLacks(at: Server, holder: Server, replica: ReplicaId): Circumstance | undefined {
    const told = this.told.get(at)
    if (!told) return undefined
    const vector = told.vectors.get(holder.name)
    if (vector)
      return (vector.get(replica) ?? 0) <= at.partition.known(replica) ? 'outdated-report' : undefined
    const { gone } = at.partitions
    // A retired peer cannot send the member cells that it had, and a retired server of the same name says nothing about the holder.
    const isNamed = [...told.members.values()].some(
      ({ by, known }) =>
        !gone.has(by) && known.some((member) => isUpTo(member, holder.replica) && !gone.has(member)),
    )
    return isNamed || at.directory.isMember(holder.name) ? undefined : 'unknown-holder'
  }

  private whyHeirLacks(heir: Server, holder: Server, replica: ReplicaId): Circumstance | undefined {
    const server = serverOfReplica(replica)
    const reports = heir.records.reports.get(server)
    const own = reports?.get(holder.name)
    if (own) return own.replica === holder.replica ? undefined : 'outdated-report'
    const isNamed = [...(reports?.values() ?? [])].some(({ knows }) => knows.includes(holder.name))
    // Reports have only names. That of another retired server says nothing about a later one which the proposer had not met.
    const meansRetired =
      holder.name !== server && this.proposals.appliedBy(heir, server)?.departed.includes(holder.name)
    return isNamed && !meansRetired ? undefined : 'unknown-holder'
  }

  /** A claimant becomes the heir, unless it cannot report or the heir has been fixed before. */
  private findContest(heir: Server, last: ReplicaId): void {
    const server = serverOfReplica(last)
    const before = heir.records.get(server)?.before ?? ''
    const isExtended = this.fences.some((other) => other > before && other !== last && isUpTo(other, last))
    const reporter = heir.records.reports.get(server)?.get(server)?.replica
    for (const { by, former } of this.claims) {
      if (!isUpTo(former, last) || by <= last) continue
      const hasDisk = this.servers().some(({ replica }) => replica === by)
      const isForgotten = reporter !== by && heir.partition.known(by) === 0
      if (isExtended || !hasDisk || isForgotten) this.overlookedClaim('claim-and-retirement', by)
    }
  }
}

function membersIn({ members }: Told): ReplicaId[] {
  return [...members.values()].flatMap(({ known }) => known)
}

/** A claimant that is retired together with its past is no rival of the heir. */
function areApart(claim: Circle, fold: Circle): boolean {
  const areRivals = isUpTo(claim.last, fold.last) && !isUpTo(claim.by, fold.last)
  return areRivals && !claim.names.some((name) => fold.names.includes(name))
}
