import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import { silentLogger as logger } from '../../src/base/model/logger.js'
import { HeardRetirements } from '../../src/consensus/group/core/heard-retirements.js'
import type { Operation } from '../../src/consensus/kv/commands.js'
import { Partitions } from '../../src/durable/commit/partitions.js'
import { Settlement } from '../../src/items/withdrawals/core/settlement.js'
import { ALL_CERTAIN } from '../../src/items/withdrawals/core/settlement-conditions.js'
import { memberConditions } from '../../src/items/withdrawals/member-conditions.js'
import { CellGcDriver } from '../../src/mesh/gc/cell-gc-driver.js'
import { FoldDriver } from '../../src/mesh/gc/fold-driver.js'
import { Acknowledgements } from '../../src/mesh/gossip/core/acknowledgements.js'
import type { LevelRead } from '../../src/mesh/gossip/core/level-reads.js'
import { kindOfStart, type StartKind } from '../../src/mesh/membership/core/start-kind.js'
import { MemberDirectory, type MemberRecord, memberToValue } from '../../src/mesh/membership/members.js'
import { MeshView, type Verdicts } from '../../src/mesh/membership/mesh-view.js'
import { RetirementRecords } from '../../src/mesh/membership/retirement-records.js'
import { Retirements } from '../../src/mesh/membership/retirements.js'
import { StartupCheck } from '../../src/mesh/membership/startup-check.js'
import { StoppedMembers } from '../../src/mesh/membership/stopped-members.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Quantity } from '../../src/state/model/rights.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import { VERSION } from '../../src/version.js'
import type { Books, MoveDetails, MoveKind } from './books.js'
import { OCCASIONAL, VOTERS } from './history.js'
import { type Disk, Journal } from './journal.js'
import { ManualTimers } from './manual-timers.js'
import { LogFollower, type StrongLog } from './strong-log.js'

/** The one item. */
export const PLACE = { storage: 's', item: 'x' } as const
export const GROUP_ID = 'group'
/** Both `rejoinGraceMs` and `formerGraceMs`. The drivers poll more often than this, and all their timeouts are longer. */
export const GRACE_MS = 1_000

const MEMBER = {
  address: '',
  worlds: [],
  version: VERSION,
  protocolVersion: 6,
  publicKey: new Uint8Array(32),
  memoryOnly: false,
  departed: false,
  startedMs: 0,
}

export interface Surroundings {
  readonly books: Books
  readonly log: StrongLog
  readonly doubleFolds: Set<ReplicaId>
  verified(at: Server): void
  admitted(at: Server): void
  proposed(at: Server, operations: readonly Operation[]): void
  foldBegun(at: Server, last: ReplicaId): void
  foldReleased(at: Server, last: ReplicaId, doneAt: number): void
  decided(at: Server, maker: ReplicaId): void
}

/** One run of a server. It connects the product's own parts as node/assembly does, and leaves every decision about rights to them. */
export class Server {
  readonly name: string
  readonly replica: ReplicaId
  /** The linked servers by name. */
  readonly links = new Map<string, Server>()
  readonly partitions: Partitions = new Partitions(({ table }, entry, writer) => {
    // Neither part exists while the journal is replayed.
    if (table.namespaceOf(entry).kind === CellKind.member) this.directory?.changed(entry, writer)
    else this.settlement?.changed(entry)
  })
  readonly partition = this.partitions.shared
  readonly acknowledgements = new Acknowledgements(() => true)
  readonly heardRetirements = new HeardRetirements()
  /** The reads that are under way, each with its answer once that has come. */
  readonly reads = new Map<LevelRead, ReadonlyMap<ReplicaId, number> | undefined>()
  readonly timers = {
    folds: new ManualTimers(),
    cells: new ManualTimers(),
    retirements: new ManualTimers(),
    startup: new ManualTimers(),
  }
  readonly journal: Journal
  readonly store: LogFollower
  readonly records: RetirementRecords
  readonly directory: MemberDirectory
  readonly view: MeshView
  readonly startup: StartupCheck
  readonly settlement: Settlement
  readonly start: StartKind
  /** Whether the journal had the admission of this replica at the start. */
  readonly wasAdmitted: boolean
  nowMs = 0
  /** The settlement has its own clock, so that its retries do not end a grace period. */
  settlementMs = 0
  isVerified = false
  /** See `StandingReport.mayStand`. */
  mayStand: boolean
  /** Whether its copy of the strong keys has caught up since its start. */
  hasCurrentKeys = false
  private readonly clock = { monotonicMs: () => this.nowMs, wallMs: () => 0 }
  private readonly durable = (_: string, replica: ReplicaId) => this.journal.durable.get(replica) ?? 0

  constructor(
    private readonly around: Surroundings,
    readonly disk: Disk,
  ) {
    this.replica = disk.replica
    this.name = serverOfReplica(disk.replica)
    this.journal = new Journal(disk, this.partition, around.books)
    this.store = new LogFollower(
      this.replica,
      around.log,
      () => this.hasMajority,
      (operations) => around.proposed(this, operations),
    )
    this.store.applyUpTo(this.journal.revision)
    this.records = new RetirementRecords(this.store, logger)
    this.directory = new MemberDirectory(this.partition, logger)
    const stored = this.directory.get(this.name)
    this.mayStand = this.name === OCCASIONAL || stored?.mayHaveReport === true
    this.wasAdmitted = stored?.replica === this.replica && stored.admission !== 'loading'
    this.start = kindOfStart(disk.starts, this.directory, [this.partition])
    this.view = this.buildView()
    this.startup = this.buildStartupCheck()
    this.startCollectors(this.startRetirements())
    this.settlement = this.buildSettlement()
    this.announce()
    this.startup.start()
  }

  get entry(): EntryRow | undefined {
    return this.partition.table.findNamespace(CellKind.counter, PLACE.storage)?.entries.get(PLACE.item)
  }

  get rights(): number {
    const { entry } = this
    return entry === undefined ? 0 : Number(this.partition.own.rights(entry))
  }

  get quantity(): number {
    const { entry } = this
    return entry === undefined ? 0 : Number(this.partition.table.total(entry))
  }

  /** How many items a backed withdrawal could take now. */
  get spendable(): number {
    const { entry } = this
    return entry === undefined ? 0 : Math.max(0, Number(this.settlement.spendable(entry)))
  }

  /** The names of the servers to which a chain of links leads, with its own. */
  get reach(): string[] {
    const reached = new Set<Server>([this])
    for (const { links } of reached) for (const other of links.values()) reached.add(other)
    return [...reached].map(({ name }) => name)
  }

  get hasMajority(): boolean {
    return this.isVerified && 2 * this.reach.filter((name) => VOTERS.includes(name)).length > VOTERS.length
  }

  /** Whether this server holds writes that the other one has made and forgotten. */
  hasLostWritesOf({ partition, replica }: Server): boolean {
    return this.partition.known(replica) > partition.ownReplica.known
  }

  moved(kind: MoveKind, amount: Quantity, details?: MoveDetails): void {
    if (amount > 0) this.journal.wrote(this.around.books.add(this.replica, kind, Number(amount), details))
  }

  get isLoading(): boolean {
    return (
      this.start.hasNeverLoaded &&
      (this.startup.stage !== 'loaded' || this.view.formerWrites.refreshStranded())
    )
  }

  /** Stands in for the admission, which follows the load. */
  join(): void {
    if (this.directory.get(this.name)?.admission !== 'loading' || this.isLoading) return
    this.announce()
    this.around.admitted(this)
  }

  /** Call it with the strong write that has withdrawn the report, and before the one that leaves it. */
  setMayStand(mayStand: boolean): void {
    if (mayStand === this.mayStand) return
    this.mayStand = mayStand
    if (this.name !== OCCASIONAL) this.announce()
  }

  private announce(): void {
    const { name, partition, replica } = this
    const admission = this.isLoading ? 'loading' : 'admitted'
    const reports = name === OCCASIONAL ? { usesStandingReports: true } : { mayHaveReport: this.mayStand }
    const record: MemberRecord = { ...MEMBER, replica, admission, ...reports }
    const entry = partition.table.entry(partition.table.namespace(CellKind.member, ''), name)
    partition.own.setObject(entry, memberToValue(record))
    this.directory.announced(name, record)
  }

  private buildView(): MeshView {
    const { directory, durable, partitions, records, store } = this
    const heard = (name: string) => (name === this.name ? this : this.links.get(name))
    const verdicts: Verdicts = {
      status: (name) => (heard(name) ? 'alive' : 'dead'),
      isHeard: (name) => heard(name) !== undefined,
      replicaOf: (name) => heard(name)?.replica,
      startsOf: (name) => heard(name)?.disk.starts,
      rival: undefined,
    }
    const intactSince = () =>
      this.hasCurrentKeys ? this.around.log.recoveryBefore(store.revision) : Number.POSITIVE_INFINITY
    const stopped = new StoppedMembers({
      directory,
      durable,
      intactSince,
      logger,
      partitions,
      records,
      store,
    })
    const knowsRetirements = () =>
      this.heardRetirements.areApplied({ groupId: GROUP_ID, revision: store.revision, isGone: () => false })
    const none = () => undefined
    return new MeshView(
      this.name,
      directory,
      verdicts,
      none,
      partitions.gone,
      knowsRetirements,
      none,
      () => stopped,
    )
  }

  private buildStartupCheck(): StartupCheck {
    const { hasNeverLoaded, isNewReplica, isStranded } = this.start
    // Only the first start is given a peer, as by `silo-mesh join`.
    const others = () => this.view.others(isNewReplica ? ['peer'] : [])
    return new StartupCheck({
      partitions: this.partitions.byName,
      scheduler: this.timers.startup,
      nowMs: this.clock.monotonicMs,
      graceMs: GRACE_MS,
      formerWrites: this.view.formerWrites,
      isNew: isNewReplica,
      isClockSet: true,
      hasDisk: true,
      others,
      expected: () => [...this.links.keys(), ...this.view.otherServers()],
      possibleHolders: () => [],
      isFirstOfMesh: false,
      hasNeverLoaded,
      isStranded,
      mayBeReady: () => !this.mayStand,
      onVerified: () => {
        this.isVerified = true
        this.around.verified(this)
      },
      onStage: () => this.join(),
    })
  }

  private startRetirements(): Retirements {
    const { clock, durable, partitions, records, store, view } = this
    const retirements = new Retirements({
      durable,
      logger,
      partitions,
      records,
      store,
      view,
      serverId: this.name,
      environment: { clock, scheduler: this.timers.retirements },
      mesh: () => view.seen(this.replica, { voters: VOTERS, isLoading: this.isLoading }),
      isHostedElsewhere: () => true,
      isFirstRun: this.start.isFirstRun,
      onGone: () => {
        view.refresh()
        this.startup.membersChanged()
      },
      onDropped: (partition, replica) => this.acknowledgements.forget(partition, replica),
      onTaken: () => undefined,
      onDoubleFold: (last) => this.around.doubleFolds.add(last),
    })
    retirements.follow()
    retirements.start()
    return retirements
  }

  private startCollectors(succession: Retirements): void {
    const { reads, timers, view } = this
    const common = {
      serverId: this.name,
      partitions: this.partitions.byName,
      flush: () => undefined,
      canWrite: () => this.isVerified,
      acknowledgements: () => this.acknowledgements,
      knownServers: (partition: string) => view.holders(partition),
    }
    new CellGcDriver({ scheduler: timers.cells, passMs: 1, unnumbered: () => [], ...common }).start()
    new FoldDriver({
      succession,
      scheduler: timers.folds,
      clock: this.clock,
      graceMs: GRACE_MS,
      formerWrites: view.formerWrites,
      meshTime: { nowMs: () => 0 },
      oldestStartMs: () => view.oldestStartMs(),
      mayForget: () => true,
      standingReportOf: (server) => view.standingReportOf(server),
      reads: { begin: (read) => reads.set(read, undefined), cancel: (read) => reads.delete(read) },
      probe: {
        foldBegun: ({ last }) => this.around.foldBegun(this, last),
        foldReleased: ({ doneAt, last }) => this.around.foldReleased(this, last, doneAt),
      },
      ...common,
    }).start()
  }

  private buildSettlement(): Settlement {
    const { links, partition, view } = this
    const conditions = {
      ...ALL_CERTAIN,
      ...memberConditions(view, partition, this.acknowledgements),
      isCertain: () => this.isVerified,
    }
    const settlement = new Settlement(partition, undefined, conditions, {
      granted: (borrower, _place, _wanted, amount) => this.moved('grant', amount, { borrower }),
      decided: ({ amount, id, replica }, state) => {
        this.around.decided(this, replica)
        if (state === 'confirmed') this.moved('withdraw', amount, { id })
        if (state === 'compensated') this.moved('refund', amount)
      },
    })
    settlement.setReachable({
      has: (replica) => !this.mayStand && view.isCurrent(replica) && links.has(serverOfReplica(replica)),
    })
    return settlement
  }
}
