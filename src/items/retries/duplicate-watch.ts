import { LevelNotReachedError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Timer } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import {
  type Application,
  covers,
  examine,
  type Findings,
  identityOf,
  isReversible,
  isUnresolved,
  type OperationPlace,
  reportWrite,
} from '../../state/operations/applications.js'
import type { Partition } from '../../state/partition/partition.js'
import { type DepositCheckPorts, DepositChecks, type Rivals } from './deposit-checks.js'
import { type DuplicateOperation, describeDuplicate } from './duplicate-operation.js'
import { duplicateDeposit, ownApplication, TakeBack, type TakeBackPorts } from './take-back.js'

/** The pause between two reviews of the duplicates. There is no timer while there are none. */
const REVIEW_EVERY_MS = 500
/** Duplicates that are reviewed, and operation ids that are scanned after a start, in one turn of the event loop. */
const REVIEWS_A_TURN = 100
const SCANS_A_TURN = 5_000
/** How long a server waits for rights that are out of reach, before it takes back as much as it can. */
const RIGHTS_PATIENCE_MS = 20_000
/** How long the servers that made a duplicate have to deal with it, before any server reports it. */
const REPORT_AFTER_MS = 30_000
/** A report must outlive the operation cells, and those of an absent server last 30 times their retention. */
const REPORT_RETENTIONS = 32
/** The most duplicate deposits that a server takes back at a time. The others wait for their turn. */
export const MAX_TAKE_BACKS = 256
/** How long a hand-over of rights waits for the checks and the take-backs that are under way. */
const SETTLE_MS = 1_000
const LOOK_EVERY_MS = 5

export interface DuplicateWatchPorts extends TakeBackPorts, DepositCheckPorts {
  readonly logger: Logger
  readonly runningTime: RunningTime
  readonly operationRetentionMs: number
  /** Called when this server has taken a deposit back in full, and when it learns of an unresolved duplicate. */
  readonly announce: (duplicate: DuplicateOperation) => void
}

interface Watched extends OperationPlace {
  readonly sinceMs: number
  /** When the first attempt began that could ask for rights, which it does once a majority holds the deposit that stays. */
  askingSinceMs?: number
  /** The applications that were standing at the last announcement. */
  announced: string
  isTakingBack: boolean
  /** Set while the rights of this replica's duplicate deposit are withheld. */
  release?: (() => void) | undefined
}

/**
 * Notices operation ids that took effect more than once, takes this replica's duplicate deposits back, and reports the
 * rest (see state/operations/applications.ts). All progress is derived from the cells, so a restarted server continues where it
 * left off.
 */
export class DuplicateWatch implements Rivals {
  readonly checks: DepositChecks
  /** The ids that have several cells or a report. The next review removes each, unless its duplicate is open. */
  private readonly watched = new Map<string, Watched>()
  /** Those that have changed since `holdDuplicates`, which empties the set within a turn. */
  private readonly contested = new Set<Watched>()
  /** In each partition, a group that covers this replica's writes under contested ids. */
  private readonly rivalWrites = new WeakMap<Partition, WriteGroup>()
  private readonly takeBack: TakeBack
  /** The scan of the cells that were replayed from the journal, which `changed` has not seen. */
  private scan: IterableIterator<OperationPlace | undefined> | undefined
  private pass: IterableIterator<Watched> | undefined
  private timer: Timer | undefined
  private takingBack = 0
  /** The codes of the failures that have been logged. A take-back that succeeds clears them. */
  private readonly failures = new Set<string>()
  private isStopped = false

  constructor(private readonly ports: DuplicateWatchPorts) {
    this.takeBack = new TakeBack(ports)
    this.checks = new DepositChecks(ports, this)
    this.scan = suspectIds([...ports.partitions.values()])
  }

  start(): void {
    this.workAfter(1)
  }

  /** Duplicates stay withheld, so that no keeper gets their rights before this server returns and takes them back. */
  stop(): void {
    this.isStopped = true
    this.timer?.cancel()
    this.checks.stop()
  }

  /** Whether rights are withheld that should be free in a moment. */
  get isSettling(): boolean {
    return !this.checks.isIdle || this.takingBack > 0
  }

  /** Waits briefly for those rights, before a hand-over. */
  async settle(): Promise<void> {
    const { scheduler } = this.ports.host.environment
    for (let waitedMs = 0; waitedMs < SETTLE_MS && this.isSettling; waitedMs += LOOK_EVERY_MS) {
      this.checks.hurryAll()
      await pause(scheduler, LOOK_EVERY_MS)
    }
  }

  /** A report cell has been merged, or an operation cell under an id that has another one. */
  changed(place: OperationPlace): void {
    const { partition } = place
    const key = keyOf(place)
    let watched = this.watched.get(key)
    if (watched?.partition !== partition) {
      watched = { ...place, sinceMs: this.nowMs(), announced: '', isTakingBack: false }
      this.watched.set(key, watched)
      this.workAfter(REVIEW_EVERY_MS)
    }
    // The cells cannot be examined in the middle of a merge.
    if (this.contested.size === 0) this.ports.host.environment.scheduler.soon(() => this.holdDuplicates())
    this.contested.add(watched)
  }

  holdDuplicates(): void {
    const contested = [...this.contested]
    this.contested.clear()
    for (const watched of contested) {
      if (this.isStopped || this.watched.get(keyOf(watched)) !== watched || !this.isHosted(watched)) continue
      const { partition } = watched
      const findings = this.examine(watched)
      this.updateHold(watched, findings)
      const own = ownApplication(partition, findings)
      if (own && own.cell?.number === undefined) this.awaitNumber(watched)
      else if (this.takeBack.due(watched, findings)) this.beginTakeBack(watched)
    }
  }

  hasUnnumberedRival(partition: Partition): boolean {
    this.holdDuplicates()
    return this.rivalWrites.get(partition)?.numbered.reached === false
  }

  /** The other servers wait for this write, and so does its take-back. */
  private awaitNumber(watched: Watched): void {
    const group = this.ports.host.groupOf(watched.partition)
    if (group.numbered.reached) return
    this.rivalWrites.set(watched.partition, group)
    group.numbered.waitOut().then(
      () => this.changed(watched),
      // A failed journal is reported to the caller of the write.
      () => undefined,
    )
  }

  private updateHold(watched: Watched, findings: Findings): void {
    if (!duplicateDeposit(watched.partition, findings)) release(watched)
    else watched.release ??= this.takeBack.hold(watched, findings)
  }

  /** Returns the duplicates that are neither reversed nor resolved. */
  list(): DuplicateOperation[] {
    this.scanSome(Number.POSITIVE_INFINITY)
    return [...this.watched.values()].flatMap((watched) => {
      const findings = this.isHosted(watched) ? this.examine(watched) : undefined
      return findings?.isOpen ? [describeDuplicate(watched, findings, stateOf(findings))] : []
    })
  }

  /** Marks every application that this server knows of as resolved. Returns false if there is no open duplicate. */
  resolve(place: OperationPlace): boolean {
    const findings = this.examine(place)
    if (!findings.isOpen) return false
    this.writeReport(place, findings, closed(findings))
    release(this.watched.get(keyOf(place)))
    return true
  }

  /**
   * Tells a fold or the expiry whether it may drop cells under an id, and otherwise hastens what it has to wait for.
   * The cells are the only evidence of a duplicate until a report lists it.
   */
  mayForget(place: OperationPlace): boolean {
    const findings = this.examine(place)
    if (!findings.isOpen) return this.closeReport(place, findings)
    this.changed(place)
    // A deposit can be taken back only while the cell of its twin exists.
    const ageMs = this.nowMs() - this.watched.get(keyOf(place))!.sinceMs
    if (ageMs < REPORT_AFTER_MS && this.takeBack.due(place, findings)) return false
    if (this.hasCurrentReport(place, findings)) return true
    if (this.ports.canWrite(place.partition)) this.writeReport(place, findings, findings.applications)
    return false
  }

  /** Half of the retention leaves a margin for wall clocks that differ, so that a lawful reuse is not reported. */
  private examine(place: OperationPlace): Findings {
    return examine(place, this.ports.operationRetentionMs / 2)
  }

  private workAfter(delayMs: number): void {
    if (this.isStopped) return
    this.timer ??= this.ports.host.environment.scheduler.after(delayMs, () => {
      this.scanSome(SCANS_A_TURN)
      this.reviewSome(REVIEWS_A_TURN)
      this.timer = undefined
      if (this.scan || this.pass) this.workAfter(1)
      else if (this.watched.size > 0) this.workAfter(REVIEW_EVERY_MS)
    })
  }

  private scanSome(limit: number): void {
    for (let left = limit; this.scan && left > 0; left--) {
      const next = this.scan.next()
      if (next.done) this.scan = undefined
      else if (next.value) this.changed(next.value)
    }
  }

  private reviewSome(limit: number): void {
    this.pass ??= this.watched.values()
    for (let left = limit; this.pass && left > 0; left--) {
      const next = this.pass.next()
      if (next.done) this.pass = undefined
      else if (!this.isHosted(next.value) || !this.review(next.value)) this.watched.delete(keyOf(next.value))
    }
  }

  /** Does what the duplicate needs now, and returns whether it must be reviewed again. */
  private review(watched: Watched): boolean {
    const findings = this.examine(watched)
    this.updateHold(watched, findings)
    if (!findings.isOpen) return !this.closeReport(watched, findings) || watched.isTakingBack
    const ageMs = this.nowMs() - watched.sinceMs
    if (this.takeBack.due(watched, findings)) this.beginTakeBack(watched)

    // A bystander waits, because it may be about to learn that one of the cells has expired or was undone.
    const isParty = findings.standing.some(({ origin }) => origin === watched.partition.ownReplica.replica)
    const isDue = isReported(findings) || ageMs >= REPORT_AFTER_MS || (isParty && !isReversible(findings))
    if (!isDue) return true
    if (this.ports.canWrite(watched.partition) && !this.hasCurrentReport(watched, findings))
      this.writeReport(watched, findings, findings.applications)
    const standing = findings.standing.map(identityOf).join()
    if (watched.announced !== standing) {
      watched.announced = standing
      this.ports.announce(describeDuplicate(watched, findings, 'unresolved'))
    }
    return true
  }

  private beginTakeBack(watched: Watched): void {
    if (watched.isTakingBack || this.takingBack >= MAX_TAKE_BACKS) return
    watched.isTakingBack = true
    this.takingBack += 1
    const end = (isWritten: boolean) => {
      watched.isTakingBack = false
      this.takingBack -= 1
      if (!isWritten || this.isStopped) return
      this.failures.clear()
      const findings = this.examine(watched)
      if (findings.standing.length < 2) this.ports.announce(describeDuplicate(watched, findings, 'reversed'))
    }
    watched.askingSinceMs ??= this.nowMs()
    const isLastChance = this.nowMs() - watched.askingSinceMs >= RIGHTS_PATIENCE_MS
    this.takeBack
      .attempt(watched, isLastChance, () => release(watched))
      .then(end, (error: unknown) => {
        // A timeout or a refusal has changed nothing, and the next review tries again.
        end(false)
        if (error instanceof LevelNotReachedError) delete watched.askingSinceMs
        if (!(error instanceof SiloMeshError)) throw error
        if (this.isStopped || this.failures.has(error.code)) return
        this.failures.add(error.code)
        this.ports.logger.warn(
          { storage: watched.storage, operationId: watched.operationId, error },
          'this server cannot take a duplicate deposit back yet, and keeps trying; do not correct it by hand',
        )
      })
  }

  /** Whether some report says all that is known, and has more than half of its retention left. */
  private hasCurrentReport({ partition }: OperationPlace, { applications, reports }: Findings): boolean {
    const soonMs = this.nowMs() + this.retentionMs / 2
    const unresolved = applications.filter(isUnresolved)
    return reports.some(
      (report) =>
        covers(report, unresolved) && partition.inOwnTime(report.expiresAtMs, report.writer) > soonMs,
    )
  }

  /**
   * Closes this replica's report of a duplicate that has ended, so that the outcome does not depend on another server's
   * cell, which a fold may drop. Returns false if that has to wait.
   */
  private closeReport(place: OperationPlace, findings: Findings): boolean {
    const { partition } = place
    const own = findings.reports.find(({ writer }) => writer === partition.ownReplica.replica)
    if (!own?.applications.some(isUnresolved) && !isReported(findings)) return true
    if (!this.ports.canWrite(partition)) return false
    this.writeReport(place, findings, closed(findings))
    return true
  }

  private writeReport(
    place: OperationPlace,
    { reports }: Findings,
    applications: readonly Application[],
  ): void {
    const { entry, object } = reportWrite(place, { applications, reports }, this.nowMs() + this.retentionMs)
    place.partition.own.setObject(entry, object)
    this.ports.host.groupOf(place.partition)
  }

  private isHosted({ partition }: OperationPlace): boolean {
    return this.ports.partitions.get(partition.name) === partition
  }

  private get retentionMs(): number {
    return REPORT_RETENTIONS * this.ports.operationRetentionMs
  }

  private nowMs(): number {
    return this.ports.runningTime.nowMs()
  }
}

function release(watched: Watched | undefined): void {
  if (!watched) return
  watched.release?.()
  watched.release = undefined
}

function stateOf(findings: Findings): DuplicateOperation['state'] {
  return isReversible(findings) && !isReported(findings) ? 'reversing' : 'unresolved'
}

/** Whether a report lists an application that nobody has resolved. */
function isReported({ applications, reports }: Findings): boolean {
  const unresolved = new Set(applications.filter(isUnresolved).map(identityOf))
  return reports.some((report) => report.applications.some((each) => unresolved.has(identityOf(each))))
}

function closed({ applications }: Findings): Application[] {
  return applications.map((each) => ({ ...each, isResolved: true }))
}

function keyOf({ operationId, partition, storage }: OperationPlace): string {
  return `${partition.name}\n${storage}\n${operationId}`
}

/** Yields the ids that have a report or more than one cell, and undefined for each other step of the search. */
function* suspectIds(partitions: readonly Partition[]): IterableIterator<OperationPlace | undefined> {
  for (const partition of partitions) {
    const { table } = partition
    for (const { entries, kind, name: storage } of table.awakeNamespaces()) {
      if (kind !== CellKind.operation && kind !== CellKind.duplicate) continue
      for (const [operationId, entry] of entries) {
        const isSuspect = kind === CellKind.duplicate || table.operationsOf(entry).length > 0
        yield isSuspect ? { partition, storage, operationId } : undefined
      }
    }
    for (const chunk of table.operations.allChunks()) {
      yield undefined
      for (const { cell } of chunk.hasRivals ? table.operations.cellsOf(chunk) : []) {
        const { key: operationId, namespace: storage } = cell
        yield table.operations.find(storage, operationId).length > 1
          ? { partition, storage, operationId }
          : undefined
      }
    }
  }
}
