/**
 * A lasting server that stops cleanly leaves its whole version vector in the strong keys, where it counts as the server's report on
 * every retirement and every restore (invariant F10, docs/internals/garbage-collection.md). The report stays true because the
 * server merges nothing until a strong write has withdrawn it. That write also brings it every fence that was set meanwhile.
 *
 * An occasional server also lets nobody log in until then. Its report can therefore say where its ledger ends and whether it has
 * saves to reconcile, so that an operator's tools can do without it (F14). Each of its starts makes the strong write, because a
 * backup or a copy of the directory cannot know whether a report was left after it was taken.
 *
 * Any other server plays meanwhile, as if it were cut off. It waits for the strong write only if its member cell says that its
 * last stop has tried to leave a report, so a crash or a stop without a majority costs it nothing.
 */

import type { BackendDriver } from '../../backends/driver/backend-driver.js'
import { SiloMeshError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { TimerScope } from '../../base/util/timer-scope.js'
import type { GroupGuard } from '../../consensus/group/group-guard.js'
import type { StoreFreshness } from '../../consensus/group/store-freshness.js'
import type { StrongGroup } from '../../consensus/group/strong-group.js'
import { MESH_PLACE } from '../../consensus/home/core/home.js'
import type { StoreMigrator } from '../../consensus/home/store-migrator.js'
import { STANDING_PREFIX } from '../../consensus/kv/group-keys.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import type { LedgerRecorder } from '../../items/storage/ledger-recorder.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { type Closing, encodeStanding, type Holding } from '../../mesh/membership/core/retirement.js'
import type { StartKind } from '../../mesh/membership/core/start-kind.js'
import { reportAtStop } from '../../mesh/membership/core/stopped-member.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Presence } from '../../mesh/membership/presence.js'
import { writeStanding } from '../../mesh/membership/retirement-records.js'
import type { StartupCheck } from '../../mesh/membership/startup-check.js'
import type { StoppedMembers } from '../../mesh/membership/stopped-members.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { NodeConfig } from '../config/config.js'
import type { ReturnedServer } from './returned-server.js'

const ANSWER_MS = 2_000
const RETRY_MS = 200
/** After this time without a majority, the log says why the server is not ready. */
const PATIENCE_MS = 10_000
/** An election takes up to two timeouts, and one more is the margin. */
const ELECTIONS = 3
const LOOK_EVERY_MS = 10
/** An earlier release does not expect that a voter leaves a report, or that a replacement may have inherited one. */
const OF_ALL_SINCE_VERSION = '1.1.0'

/** The parts of a node that `StandingReport` uses. It is built before most of them, so it reads them lazily. */
export interface StandingReportParts {
  readonly config: NodeConfig
  readonly environment: Environment
  readonly durableState: DurableState
  readonly directory: MemberDirectory
  readonly duplicates: DuplicateWatch
  readonly gossip: GossipDriver
  readonly recorder: LedgerRecorder | undefined
  readonly settlements: WithdrawalDrivers
  readonly view: MeshView
  readonly strong: StrongGroup
  readonly backends: readonly BackendDriver[]
  readonly freshness: StoreFreshness
  readonly groups: GroupGuard
  readonly home: StoreMigrator
  readonly presence: Presence
  readonly start: StartKind
  readonly startupCheck: StartupCheck
  readonly stoppedMembers: StoppedMembers
  readonly registry: Registry
  readonly returned: ReturnedServer
  readonly membershipError: Error | undefined
  readonly stopping: Promise<unknown> | undefined
}

export interface StandingReportEvents {
  /** The server may merge. */
  onWithdrawn(hasCellChanged: boolean): void
  /** See `StandingReport.hasGoneOn`. */
  onGoneOn(): void
}

export class StandingReport {
  /** Whether a report of this server may be standing. It then merges no writes, and acknowledges none. */
  mayStand: boolean
  /**
   * Whether the member cell announces the option of an occasional server. It does so until a start without the option has
   * withdrawn the last report, so that removing the option is safe.
   */
  isAnnounced: boolean
  /** Whether the member cell of any other server says that it may have left a report. */
  isNoted: boolean
  /** Whether this run has stopped waiting for a majority, and has become ready without catching up. */
  hasGoneOn = false
  /** What stands in the strong keys in place of the report. */
  private runningEntry: Uint8Array | undefined
  private hasStarted = false
  private isWithdrawing = false

  constructor(
    private readonly core: StandingReportParts,
    private readonly events: StandingReportEvents,
  ) {
    const { config, directory } = core
    const cell = directory.get(config.serverId)
    this.isAnnounced = cell?.usesStandingReports === true
    this.isNoted = cell?.mayHaveReport === true
    this.mayStand = this.isOccasional || this.isNoted
  }

  private get isOccasional(): boolean {
    return this.core.config.standingReport || this.isAnnounced
  }

  get holdsLogins(): boolean {
    return this.mayStand && this.isOccasional
  }

  /** Call it when this server may write to the strong keys. */
  start(): void {
    if (this.core.config.observer) return
    this.hasStarted = true
    this.core.freshness.listen(() => void this.withdraw())
    void this.withdraw()
  }

  /** The others rely on a later replica only once it has put its own entry in the place of its predecessor's. */
  incarnationChanged(): void {
    this.runningEntry = undefined
    if (this.hasStarted) void this.withdraw()
  }

  /** Replaces the last report with the entry of a running server, and keeps trying until a majority answers. */
  private async withdraw(): Promise<void> {
    if (this.isWithdrawing) return
    this.isWithdrawing = true
    const { clock, scheduler } = this.core.environment
    const beganMs = clock.monotonicMs()
    let hasWarned = false
    while (!this.core.stopping && !this.core.returned.error && this.needsWrite()) {
      const { replica } = this.core.durableState.incarnation
      // A server that has stopped in the middle of `leave` first learns whether it is still a member.
      const error = this.core.membershipError ?? (await this.tryToWithdraw())
      if (error === undefined && replica === this.core.durableState.incarnation.replica) break
      const waitedMs = clock.monotonicMs() - beganMs
      if (this.mayStand) this.goOnWithoutMajority(waitedMs)
      if (this.mayStand && !hasWarned && waitedMs >= PATIENCE_MS) {
        hasWarned = true
        this.core.config.logger.warn({ error }, AWAITS_MAJORITY)
      }
      await pause(scheduler, RETRY_MS)
    }
    this.isWithdrawing = false
  }

  /** A start that cannot have left a report keeps the entry of an earlier one. */
  private needsWrite(): boolean {
    if (this.mayStand) return true
    const { config, durableState, freshness, registry, stoppedMembers } = this.core
    if (!freshness.isCurrent) return false
    const { replica } = durableState.incarnation
    const entry = stoppedMembers.entryOf(config.serverId)
    if (entry === undefined) return this.isLasting
    if (entry.replica > replica) return false
    if (!this.isLasting || entry.replica < replica || entry.report) return true
    this.runningEntry = registry.parts.store.get(STANDING_PREFIX + config.serverId)?.value
    return false
  }

  private get isLasting(): boolean {
    return this.core.config.dataDir !== undefined && !this.core.config.disposable
  }

  private goOnWithoutMajority(waitedMs: number): void {
    const { config, groups, home } = this.core
    // The cell that announces a move of the strong keys is among the writes that this server does not merge.
    home.follow(groups.latestAdvertisedHome)
    if (this.isOccasional || this.hasGoneOn || waitedMs < ANSWER_MS + ELECTIONS * config.raft.electionMs)
      return
    this.hasGoneOn = true
    this.events.onGoneOn()
  }

  private async tryToWithdraw(): Promise<SiloMeshError | undefined> {
    const { config, durableState, registry } = this.core
    const { replica, starts } = durableState.incarnation
    const entry = this.isLasting ? encodeStanding({ replica, starts }) : undefined
    try {
      const success = writeStanding(config.serverId, entry)
      await registry.parts.store.transact({ success }, { timeoutMs: ANSWER_MS })
    } catch (error) {
      if (error instanceof SiloMeshError) return error
      throw error
    }
    if (this.core.stopping) return undefined
    this.runningEntry = entry
    if (!this.mayStand) return undefined
    const hasCellChanged = this.isNoted || this.isAnnounced !== config.standingReport
    this.mayStand = false
    this.isNoted = false
    this.isAnnounced = config.standingReport
    this.events.onWithdrawn(hasCellChanged)
    return undefined
  }

  /** Warns if the report of an earlier stop outlives this run, whose writes it does not know. */
  warnIfOutdated(): void {
    const { config, returned } = this.core
    if (this.mayStand && this.isAnnounced && !returned.error) config.logger.warn({}, OUTDATED)
  }

  /** Whether a stop at this moment should try to leave a report. */
  get isDue(): boolean {
    const { durableState, membershipError, strong } = this.core
    const { committer, hasOtherCopy, incarnation, journalStatus, partitions } = durableState
    // A copy would report under the name of an original that may still merge.
    if (this.runningEntry === undefined || hasOtherCopy || membershipError) return false
    // The writes that wait for their numbers may have to wait for any other server, as after a crash.
    if (committer.numberingHeld || journalStatus !== 'ok') return false
    if ([...partitions.byName.values()].some((partition) => partition.isInstalling)) return false
    return this.isOccasional ? !strong.voters.includes(incarnation.replica) : this.isWorthNoting
  }

  /** A report makes the next start wait for a majority before it merges, which should not be in vain. */
  private get isWorthNoting(): boolean {
    const { start, startupCheck, view } = this.core
    const hasCopy = !start.hasNeverLoaded || startupCheck.stage === 'loaded'
    const isUnderstood = view.membersBefore(OF_ALL_SINCE_VERSION).length === 0
    return hasCopy && isUnderstood && view.otherServers().length > 0 && this.mayReachMajority
  }

  private get mayReachMajority(): boolean {
    const { backends, config, home, strong, view } = this.core
    if (home.place !== MESH_PLACE)
      return backends.some(({ status }) => status.name === home.place && status.connected)
    const runs = (server: string) => server === config.serverId || view.isHeard(server)
    const running = strong.voters.filter((voter) => !view.isFormer(voter) && runs(serverOfReplica(voter)))
    return 2 * running.length > strong.voters.length
  }

  /** Call it after this server's last write. If it fails, the others wait for this server as they would after a crash. */
  async leave(): Promise<void> {
    const { config, durableState, presence, recorder } = this.core
    const level = this.isOccasional ? 'warn' : 'info'
    if (!this.isOccasional) {
      // The other voters may have stopped during the hand-over.
      if (!this.isDue) return
      this.isNoted = true
      presence.repeat()
    }
    this.mayStand = true
    try {
      await durableState.committer.whenIdle()
      if (this.isOccasional) {
        recorder?.writeSums()
        await recorder?.containerLines?.close()
        await durableState.ledger?.flush()
      }
      await durableState.whenAllDurable()
      if (!(await this.write()))
        config.logger[level](
          {},
          `${NOT_LEFT}, because another process has used its name, or the strong keys have lost its entry`,
        )
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      config.logger[level]({ error }, NOT_LEFT)
    }
  }

  private async write(): Promise<boolean> {
    const { config, durableState, environment, registry } = this.core
    const { replica, starts } = durableState.incarnation
    const key = STANDING_PREFIX + config.serverId
    // Without a closing, no tool of any version takes the report for a sign that nobody plays here.
    const closing = this.isOccasional ? this.closing() : undefined
    const entry = encodeStanding({ replica, starts, report: this.report(), closing })
    const transaction = {
      // Without this comparison, a request that is delayed could take effect after the next start.
      comparisons: [{ key, target: 'value', operator: '=', operand: this.runningEntry! } as const],
      success: writeStanding(config.serverId, entry),
    }
    // When a whole mesh stops at once, the last servers would otherwise wait for voters that have already gone.
    const inVain = new AbortController()
    const timers = new TimerScope(environment.scheduler)
    const look = () => (this.mayReachMajority ? timers.after(LOOK_EVERY_MS, look) : inVain.abort())
    if (!this.isOccasional) look()
    try {
      const limit = { timeoutMs: ANSWER_MS, signal: inVain.signal }
      return (await registry.parts.store.transact(transaction, limit)).succeeded
    } finally {
      timers.stop()
    }
  }

  private report(): Holding {
    const { durableState, view } = this.core
    const partitions = [...durableState.partitions.byName.values()]
    return reportAtStop(durableState.incarnation.replica, view.otherServers(), partitions)
  }

  /** Undefined if the disk refuses ledger lines, since the keepers' copies would then look complete without them. */
  private closing(): Closing | undefined {
    const { durableState, environment, gossip } = this.core
    const { ledger, partitions } = durableState
    if (ledger?.hasUnwritten) return undefined
    return {
      atMs: Math.ceil(Math.max(0, environment.clock.wallMs(), gossip.time.nowMs())),
      run: ledger?.written.runs().find(({ isCurrent }) => isCurrent)?.id,
      unsettled: this.countUnsettled(),
      incomplete: [...partitions.byName.values()]
        .filter((partition) => !partition.replicas().every(isComplete))
        .map(({ name }) => name),
    }
  }

  private countUnsettled(): number {
    const { duplicates, durableState, settlements } = this.core
    const log = durableState.checkpoints
    // A session in another process outlives this one, and goes on at the next start without a login.
    const mayDiffer = (scope: string) => log.hasMoves(scope) || log.remoteMark(scope)?.stage === 'open'
    const saves = new Set([...log.unreconciled(), ...log.manual()].filter(mayDiffer))
    const reversing = duplicates.list().filter(({ state }) => state === 'reversing')
    return saves.size + settlements.unfinished().length + reversing.length
  }
}

export const AWAITS_MAJORITY =
  'this server may have left a standing report, so it gets no writes of other servers until a majority of the Raft group has answered. An occasional server also lets nobody log in'
const OUTDATED =
  'this server stops without having reached a majority of the Raft group. If it has taken writes, its earlier standing report hides them from backups and rollbacks until its next start'
const NOT_LEFT =
  'this server stops without a standing report, so retirements, restored servers, backups and rollbacks may wait for its return'
