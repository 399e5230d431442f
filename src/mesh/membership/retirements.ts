import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { Coalesced } from '../../base/util/coalesced.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { StrongChange, StrongKeys } from '../../consensus/group/strong-keys.js'
import {
  GROUP_RESTORED_KEY,
  RESTORE_TERMS_KEY,
  RETIREMENTS_KEY,
  STANDING_PREFIX,
} from '../../consensus/kv/group-keys.js'
import type { KeyEvent } from '../../consensus/kv/key-value-store.js'
import { put } from '../../consensus/registry/values.js'
import { type Partitions, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { claimantOf } from '../../state/gc/claimant.js'
import { formerReplicas } from '../../state/gc/rights-reclaimer.js'
import { isUpTo } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'
import { hasUnfinishedWithdrawals } from '../../state/partition/provisional.js'
import { MAX_RESTORES, type RestoreTerms } from '../link/restores.js'
import { hasFoldedPast, hasRivalHeir } from './core/double-folds.js'
import { type HeldRow, hasAll } from './core/host-entry.js'
import { LateLoans } from './core/late-loans.js'
import {
  type HeldPortion,
  type Holding,
  namesThatFit,
  type Portion,
  type Retirement,
} from './core/retirement.js'
import { hasMet, isAlive, Retiring, type SeenMesh, withClaimants } from './core/retiring.js'
import type { DueFold, Succession } from './retirement-folds.js'
import type { RecordWriter } from './retirement-parts.js'
import { type RetirementRecords, writeStanding } from './retirement-records.js'
import { RetirementSteps } from './retirement-steps.js'
import { RetirementWrites } from './retirement-writes.js'

export interface RetirementsOptions {
  readonly store: StrongKeys
  readonly records: RetirementRecords
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly serverId: string
  readonly partitions: Partitions
  /** The highest sequence number of a replica that is durable in this server's journal. */
  readonly durable: (partition: string, replica: ReplicaId) => number
  readonly mesh: () => SeenMesh
  readonly view: RecordWriter['view']
  /** Whether another member hosts the partition. */
  readonly isHostedElsewhere: (partition: string) => boolean
  /** Whether this replica has never been started before, and so may well be short-lived. */
  readonly isFirstRun: boolean
  /** Called when the set of retired servers has changed. */
  readonly onGone: () => void
  /** The last cell of a replica has left a partition. */
  readonly onDropped: (partition: string, replica: ReplicaId) => void
  /** Called when the final sequence numbers of this server's own retired replicas have been fixed. */
  readonly onTaken: (entry: Retirement) => void
  /** Called, perhaps repeatedly, when both a replacement and an heir seem to have folded the replicas up to `last`. */
  readonly onDoubleFold: (last: ReplicaId) => void
}

/** The progress of one server's retirement. */
export interface RetirementStatus {
  /** Name of the server that is gone for good. */
  readonly serverId: string
  /**
   * While 'fenced', members report how much of its writes they hold. Once 'taken', another server is folding those
   * writes.
   */
  readonly phase: 'fenced' | 'taken'
  /** Members that have yet to report, the absent ones if there are any, or the servers that reclaim it. */
  readonly waitsFor: readonly string[]
  /** Why this server's last step in the retirement has failed. It tries again every few seconds. */
  readonly problem?: string
}

/** The polling interval while a retirement is in progress. */
const LOOK_EVERY_MS = 250
/** A report that would name more members than this first waits for that of the first member, which names them for all. */
const FEW_NAMES = 32
const FIRST_REPORT_MS = 2_000
/**
 * A world may have moved to a host that reported before it had the world. A successor gets this long to fetch the writes from
 * there, because a new round of reports would wait for every member.
 */
const WORLD_FETCH_MS = 30_000
/** A reopened portion stays so for a few rounds of anti-entropy, which bring the refused loan again. */
const REOPENED_MS = 5_000

/**
 * Drives this server's part in the retirement of others (docs/internals/garbage-collection.md). It refuses their new
 * writes, reports which of their writes it holds, and folds those servers whose successor it is. All agreed state is
 * in the strong keys.
 */
export class Retirements implements Succession {
  /** Called while a retirement needs this server in a world that it has dropped. */
  onWorldNeeded: (partition: string) => void = () => undefined
  private readonly known: Retiring
  private readonly steps: RetirementSteps
  private readonly writes: RetirementWrites
  private readonly lateLoans = new LateLoans()
  private readonly closings: TimerScope
  private readonly look: Coalesced
  /** When a step that this server puts off first became due. It goes with the entry from which the step follows. */
  private readonly dueSinceMs = new WeakMap<Retirement, number>()
  /** When this process learned of each retirement that has no time. An entry with one removes it. */
  private readonly undatedMs = new Map<string, number>()
  private isStarted = false
  private timer: Timer | undefined
  private unwatch: (() => void) | undefined

  constructor(private readonly options: RetirementsOptions) {
    const { environment, logger, partitions, records, store } = options
    this.known = new Retiring(records.open, records.reports)
    this.steps = new RetirementSteps(store, records)
    this.closings = new TimerScope(environment.scheduler)
    this.look = new Coalesced(environment.scheduler, () => this.takeSteps())
    this.writes = new RetirementWrites({
      store,
      environment,
      view: options.view,
      logger,
      onEnded: () => this.look.ask(),
    })
    partitions.gone.takes = (partition, replica, to) =>
      !partitions.gone.isRetired(replica) && this.known.takes(partition, replica, to)
    partitions.gone.finalNumber = (partition, replica) => this.known.finalNumber(partition, replica)
    partitions.gone.holdsBack = (delta) =>
      this.lateLoans.holdsBack(partitions.byName.get(delta.partition)!, delta)
  }

  /** Applies the stored retirements, now and whenever they change. Call it before any link opens. */
  follow(): void {
    this.unwatch = this.options.store.watch(RETIREMENTS_KEY, (change) => this.changed(change))
    this.take(this.options.records.readAll())
  }

  /** Call it when this server may write to the strong keys. */
  start(): void {
    this.isStarted = true
    this.look.ask()
  }

  stop(): void {
    this.look.stop()
    this.closings.stop()
    this.timer?.cancel()
    this.unwatch?.()
  }

  get(server: string): Retirement | undefined {
    return this.options.records.get(server)
  }

  /** For a retirement that an earlier version has recorded, a wall time by which it had begun. */
  firstSeenMs(server: string): number | undefined {
    return this.undatedMs.get(server)
  }

  /** The retirements that somebody still waits for. */
  status(): RetirementStatus[] {
    const mesh = this.options.mesh()
    return [...this.known.entries].flatMap(([serverId, { phase, portions }]) => {
      const open = portions.filter(({ isDone, isSettled }) => !isDone && !isSettled)
      if (phase === 'over' || (phase === 'taken' && open.length === 0)) return []
      const heirs = open.flatMap((portion) =>
        portion.grantor !== undefined && mesh.members.has(portion.grantor)
          ? portion.grantor
          : (this.known.heirOf(portion)?.server ?? []),
      )
      const waitsFor = phase === 'fenced' ? this.awaited(serverId, mesh) : [...new Set(heirs)].sort()
      const problem = this.writes.problemOf(serverId)
      return [{ serverId, phase, waitsFor, ...(problem !== undefined && { problem }) }]
    })
  }

  /**
   * New servers put their reports off while a member is absent, so they are not what the retirement waits for. Nor is a stopped
   * member with a standing report, until the reports of the running ones have turned out not to cover it.
   */
  private awaited(server: string, mesh: SeenMesh): string[] {
    const missing = this.known.missing(server, mesh)
    const absent = missing.filter((member) => !isAlive(member, mesh))
    const running = missing.filter((member) => isAlive(member, mesh))
    const unexcused = absent.filter((member) => !mesh.members.get(member)?.standing)
    if (unexcused.length > 0) return unexcused
    const isLatecomer = (member: string) => this.known.isLatecomer(server, member)
    return absent.length > 0 && running.every(isLatecomer) ? absent : running
  }

  /**
   * Whether another server retired this replica. A server that retires itself still needs its links until it has
   * left.
   */
  isGivenUp(replica: ReplicaId): boolean {
    const server = serverOfReplica(replica)
    return this.options.partitions.gone.has(replica) && this.get(server)?.by !== server
  }

  /**
   * Whether the replica's last writes are fixed and folded, so that it can change nothing any more. Its retirement may still
   * be kept open for a stopped member.
   */
  isSettled(replica: ReplicaId): boolean {
    if (this.options.partitions.gone.isRetired(replica)) return true
    const entry = this.get(serverOfReplica(replica))
    if (entry?.phase !== 'taken' || !isUpTo(replica, entry.last)) return false
    return entry.portions.every(({ isDone, isSettled }) => isDone || isSettled)
  }

  due(partition: Partition): readonly DueFold[] {
    const durable = (replica: ReplicaId) => this.options.durable(partition.name, replica)
    return this.duties().flatMap(({ after, entry: { last }, server, portion }) => {
      if (portion.partition !== partition.name) return []
      const isHeld = () => {
        const rows = this.known.toHold(server, portion)
        return rows !== undefined && hasAll(partition, rows, durable)
      }
      return [{ last, after, isHeld }]
    })
  }

  /** The portions that this server has yet to finish as their heir. */
  private duties(): { server: string; entry: Retirement; portion: Portion; after: readonly ReplicaId[] }[] {
    return [...this.known.entries].flatMap(([server, entry]) =>
      entry.portions.flatMap((portion) => {
        const heir = entry.phase === 'taken' && !portion.isDone ? this.known.heirOf(portion) : undefined
        return heir?.server === this.options.serverId ? [{ server, entry, portion, after: heir.after }] : []
      }),
    )
  }

  /** Whether a retirement needs this server to host the partition now. A settled one can wait for the stopped members. */
  needsPartition(partition: string): boolean {
    return [...this.duties(), ...this.grantsToRedirect()].some(
      ({ entry, portion }) => portion.partition === partition && this.isPressing(entry, portion),
    )
  }

  /** The portions that wait for this server as a former host. */
  private grantsToRedirect(): { entry: Retirement; portion: Portion }[] {
    const waitsHere = ({ grantor, isDone }: Portion) => grantor === this.options.serverId && !isDone
    return [...this.known.entries.values()].flatMap((entry) =>
      entry.phase === 'taken' ? entry.portions.filter(waitsHere).map((portion) => ({ entry, portion })) : [],
    )
  }

  private isPressing(entry: Retirement, { isSettled }: Portion): boolean {
    const members = isSettled ? [...this.options.mesh().members.values()] : []
    return !members.some(({ standing }) => standing && hasMet(standing, entry))
  }

  mayEnd(partition: Partition, last: ReplicaId, stopped: readonly Holding[]): boolean {
    const server = serverOfReplica(last)
    const entry = this.known.entries.get(server)!
    if (this.lateLoans.isReopened(server, partition.name)) return false
    return !stopped.some((report) => hasMet(report, entry)) && this.known.mayEnd(server, partition.name)
  }

  reopenings(): number {
    return this.lateLoans.reopenings
  }

  ended(partition: Partition, last: ReplicaId, passesStopped: boolean): void {
    this.finish(serverOfReplica(last), partition.name, { isDone: true }, passesStopped)
  }

  settled(partition: Partition, last: ReplicaId): void {
    this.finish(serverOfReplica(last), partition.name, { isSettled: true }, false)
  }

  namedBy(partition: Partition, last: ReplicaId, grantor: string): void {
    this.finish(serverOfReplica(last), partition.name, { grantor }, false)
  }

  private finish(
    server: string,
    partition: string,
    news: Partial<Pick<Portion, 'grantor' | 'isDone' | 'isSettled'>>,
    passesStopped: boolean,
  ): void {
    const portion = this.known.entries.get(server)!.portions.find((each) => each.partition === partition)!
    const isKnown = Object.entries(news).every(([field, value]) => portion[field as keyof Portion] === value)
    if (isKnown || !this.writes.isReady(server)) return
    const transaction = this.steps.progress(server, { ...portion, ...news }, passesStopped)
    void this.writes.send(server, 'finish', transaction).then((isWritten) => {
      if (isWritten && !this.known.entries.has(server))
        this.options.logger.info({ server }, 'a retired server has been reclaimed')
    })
  }

  /** Records that every server was lost, and that the mesh goes on from a backup on these terms. */
  async markRestored({ formerGroups, kept, replica }: RestoreTerms, timeoutMs: number): Promise<void> {
    // A leader that has just recovered may not have applied the record of the previous restore yet.
    await this.options.store.barrier({ timeoutMs })
    // A kept server returns from a backup of its own, which a standing report from another moment does not describe.
    for (const server of kept)
      if (this.options.store.get(STANDING_PREFIX + server))
        await this.options.store.transact({ success: writeStanding(server, undefined) }, { timeoutMs })
    const value = Buffer.from([replica, ...this.restores()].slice(0, MAX_RESTORES).join('\n'))
    const groups = new Set([...(this.restoreTerms()?.formerGroups ?? []), ...formerGroups])
    const terms: RestoreTerms = { replica, kept, formerGroups: [...groups].slice(-MAX_RESTORES) }
    const success = [
      put(GROUP_RESTORED_KEY, value),
      put(RESTORE_TERMS_KEY, Buffer.from(JSON.stringify(terms))),
    ]
    await this.options.store.transact({ success }, { timeoutMs })
    // The repetition journals that the first write is committed, so the next start knows the terms before it has a link.
    await this.options.store.transact({ success }, { timeoutMs })
  }

  /** Undefined if the mesh has never been restored, or the last time by a version before 0.7.0. */
  restoreTerms(): RestoreTerms | undefined {
    const stored = this.options.store.get(RESTORE_TERMS_KEY)
    const terms: RestoreTerms | undefined = stored && JSON.parse(Buffer.from(stored.value).toString())
    return terms?.replica === this.restores()[0] ? terms : undefined
  }

  /** The replicas with which the mesh went on after each of its last restores, newest first. */
  restores(): ReplicaId[] {
    const stored = this.options.store.get(GROUP_RESTORED_KEY)
    return stored ? Buffer.from(stored.value).toString().split('\n') : []
  }

  /** Applies a change in the strong keys at once, and schedules any steps that follow from it. */
  private changed(change: StrongChange): void {
    const { records } = this.options
    const entries =
      change.kind === 'reset' ? records.readAll() : records.read(new Set(change.events.map(keyOf)))
    for (const entry of entries.values()) this.findDoubleFold(entry)
    this.take(entries)
    this.look.ask()
  }

  /** Call it before the entry is applied. An heir knows of its retirement before that ends, so a fold without that knowledge is a second one. */
  private findDoubleFold(entry: Retirement): void {
    const { onDoubleFold, partitions } = this.options
    const { last, phase } = entry
    const hasEndedUnseen = phase === 'over' && !partitions.gone.has(last)
    const isDoubled = (partition: Partition) =>
      hasEndedUnseen ? hasFoldedPast(partition.ownReplica, last) : hasRivalHeir(entry, partition)
    if ([...partitions.byName.values()].some(isDoubled)) onDoubleFold(last)
  }

  private take(changed: ReadonlyMap<string, Retirement>): void {
    const { onGone, onTaken, partitions, serverId } = this.options
    const { fenced, retired } = partitions.gone
    let isNews = false
    for (const [server, { atMs, before, last, phase }] of changed) {
      if (atMs !== undefined) this.undatedMs.delete(server)
      else this.undatedMs.set(server, Math.floor(this.options.environment.clock.wallMs()))
      this.writes.forget(server)
      const isOver = phase === 'over'
      const over = isOver ? last : before
      if (over !== '' && retired.get(server) !== over) {
        retired.set(server, over)
        for (const partition of partitions.byName.values()) this.forget(partition, over)
        isNews = true
      }
      if (isOver) this.lateLoans.forget(server)
      if (isOver) fenced.delete(server)
      else if (fenced.get(server) !== last) {
        fenced.set(server, last)
        isNews = true
      }
    }
    if (isNews) onGone()
    const own = changed.get(serverId)
    if (own && own.phase !== 'fenced') onTaken(own)
  }

  /**
   * Drops a retired server's cells all at once instead of in slices. Any that remain came from an older copy of the
   * data and could be counted twice.
   */
  private forget(partition: Partition, last: ReplicaId): void {
    const isHere = partition.replicas().some(({ replica }) => isUpTo(replica, last))
    partition.forgetRetired(last)
    if (!isHere) return
    for (const replica of partition.removeDropped(Number.POSITIVE_INFINITY))
      this.options.onDropped(partition.name, replica)
  }

  private takeSteps(): void {
    this.timer?.cancel()
    if (!this.isStarted || this.known.entries.size === 0) return
    this.timer = this.options.environment.scheduler.after(LOOK_EVERY_MS, () => this.look.ask())
    const { byName } = this.options.partitions
    const holdsHere = (name: string, { number, replica }: HeldRow) => {
      const partition = byName.get(name)
      return (
        partition !== undefined && (partition.known(replica) >= number || partition.folds.isReleased(replica))
      )
    }
    const exceedsHere = (name: string, { number, replica }: HeldRow) => {
      const partition = byName.get(name)
      return (
        partition !== undefined && partition.known(replica) > number && !partition.folds.isReleased(replica)
      )
    }
    const mesh = {
      ...this.options.mesh(),
      holdsHere,
      exceedsHere,
      hostsHere: (name: string) => byName.has(name),
    }
    for (const [server, entry] of this.known.entries) {
      this.findDoubleFold(entry)
      if (this.writes.isReady(server) && !this.reopens(server)) this.takeStep(server, entry, mesh)
    }
    this.finishDroppedWorlds()
  }

  private reopens(server: string): boolean {
    const { gone, shared } = this.options.partitions
    const { replica } = shared.ownReplica
    const partition = this.lateLoans.wanted(server)
    // An heir that is leaving could not finish the portion, and leaves the loan to its own heir.
    if (partition === undefined || gone.has(replica)) return false
    void this.writes
      .send(server, 'reopen', this.steps.reopen(server, partition, replica))
      .then((isWritten) => {
        if (!isWritten) return
        this.lateLoans.reopened(server, partition)
        this.closings.after(REOPENED_MS, () => this.lateLoans.close(server, partition))
      })
    return true
  }

  private takeStep(server: string, entry: Retirement, mesh: SeenMesh): void {
    const { logger, serverId } = this.options
    const step = this.known.next(server, mesh)
    switch (step?.do) {
      case undefined:
        if (entry.phase === 'fenced') this.writes.forget(server)
        return
      case 'report': {
        const holding = this.holding(server, entry, mesh)
        if (holding && !this.putsOff(server, entry, holding, mesh) && !this.appointsClaimant(server, entry))
          void this.writes.send(
            server,
            step.do,
            this.steps.report(server, serverId, this.withTraits(holding)),
          )
        return
      }
      case 'reclaim': {
        if (this.appointsClaimant(server, entry)) return
        const { passesStopped, portions } = step
        void this.writes
          .send(server, step.do, this.steps.reclaim(server, portions, passesStopped))
          .then((isWritten) => {
            if (isWritten) logger.info({ server, portions }, 'the reclaim of a retired server has begun')
          })
        return
      }
      case 'report-again':
        if (step.lostIn?.includes(SHARED_PARTITION) === false && this.dueForMs(entry) < WORLD_FETCH_MS) return
        logger.warn(
          { server },
          'the member that reported the last writes of a retired server is gone, or a report is outdated; collecting reports again',
        )
        void this.writes.send(server, step.do, this.steps.reportAgain(server, mesh))
    }
  }

  /** Every report comes after this step, so the reclaim cannot miss a claim that some member held at its report. */
  private appointsClaimant(server: string, entry: Retirement): boolean {
    const { byName } = this.options.partitions
    const appointed = withClaimants(entry, byName.keys(), (name) => claimantOf(byName.get(name)!, entry.last))
    if (appointed) void this.writes.send(server, 'appoint', this.steps.appoint(server, appointed))
    return appointed !== undefined
  }

  private putsOff(server: string, entry: Retirement, holding: Holding, mesh: SeenMesh): boolean {
    if (this.options.isFirstRun && this.known.mayDefer(server, holding, mesh)) return true
    if (holding.knows.length <= FEW_NAMES) return false
    const isFirst = ![...mesh.members.keys()].some((member) => member < mesh.self && isAlive(member, mesh))
    return !isFirst && this.dueForMs(entry) < FIRST_REPORT_MS
  }

  private dueForMs(entry: Retirement): number {
    const nowMs = this.options.environment.clock.monotonicMs()
    const sinceMs = this.dueSinceMs.get(entry) ?? nowMs
    this.dueSinceMs.set(entry, sinceMs)
    return nowMs - sinceMs
  }

  /** An heir or a grantor returns to a world that it has dropped. If nobody hosts that world any more, no cell is left to fold. */
  private finishDroppedWorlds(): void {
    const { isHostedElsewhere, partitions } = this.options
    for (const { entry, portion } of this.grantsToRedirect())
      if (
        !partitions.byName.has(portion.partition) &&
        isHostedElsewhere(portion.partition) &&
        this.isPressing(entry, portion)
      )
        this.onWorldNeeded(portion.partition)
    for (const { entry, server, portion } of this.duties()) {
      const { partition } = portion
      if (partitions.byName.has(partition)) continue
      if (isHostedElsewhere(partition)) {
        if (this.isPressing(entry, portion)) this.onWorldNeeded(partition)
      } else if (this.known.mayEnd(server, partition)) this.finish(server, partition, { isDone: true }, false)
    }
  }

  /**
   * Builds this server's report on a fenced server. Returns undefined while some of the writes are not durable yet.
   */
  private holding(server: string, { last }: Retirement, mesh: SeenMesh): Holding | undefined {
    const { durable, partitions } = this.options
    const portions: HeldPortion[] = []
    for (const partition of partitions.byName.values()) {
      if (partition.isInstalling) return undefined
      const rows = partition.replicas().flatMap(({ known, replica }) => {
        return known > 0 && isUpTo(replica, last) ? [{ replica, number: known }] : []
      })
      if (rows.some(({ number, replica }) => durable(partition.name, replica) < number)) return undefined
      const released = partition.folds.lastReleased(server)
      // A host may have been granted rights without ever writing, and their giver may no longer be there to take them back.
      // That holds for a former host too, whose member cell no longer shows the world.
      const hasNoPart =
        rows.length === 0 &&
        released === undefined &&
        !mesh.worldsOf?.(last).includes(partition.name) &&
        !mayGrantTo(partition, last)
      if (hasNoPart && this.known.mayEnd(server, partition.name)) continue
      portions.push({ partition: partition.name, rows, released })
    }
    // Other reports name those that do not fit, all of which are alive.
    const knows = namesThatFit(this.known.toName(server, mesh))
    return { replica: mesh.members.get(mesh.self)!.replica, knows, portions }
  }

  /** Adds what the choice of a successor needs. This visits every awake storage, so it waits until a report is sent. */
  private withTraits(holding: Holding): Holding {
    const { byName, gone } = this.options.partitions
    const portions = holding.portions.map((portion) => {
      const partition = byName.get(portion.partition)!
      // The withdrawals of any retired server count, because this one may have been about to inherit them.
      const needsGame = hasUnfinishedWithdrawals(partition, (replica) => gone.has(replica))
      return { ...portion, needsGame, hasFormers: formerReplicas(partition).length > 0 }
    })
    return { ...holding, portions }
  }
}

/** Whether a cell of a world may name the retired server. It asks the vocabulary of the packs, and so wakes no storage. */
function mayGrantTo({ name, sleepers, table }: Partition, last: ReplicaId): boolean {
  if (name === SHARED_PARTITION) return false
  const receiver = (replica: ReplicaId) => isUpTo(replica, last)
  return (
    table.counters.awakeRowsNaming(receiver).length > 0 || sleepers.cells.testFor({ receiver }) !== undefined
  )
}

function keyOf(event: KeyEvent): string {
  return event.kind === 'put' ? event.current.key : event.key
}
