/**
 * A member that stops cleanly leaves its whole version vector in the strong keys, where it counts as the member's report on
 * every retirement and every restore (invariant F10, docs/internals/garbage-collection.md). The report also says where its
 * ledger ends and whether it has saves to reconcile, so that an operator's tools can do without the member (F14).
 *
 * The report stays true because the member merges nothing and lets nobody log in until a strong write has deleted it. That
 * write also brings the member every fence that was set meanwhile. Every start makes it, because a backup or a copy of the
 * directory cannot know whether a report was left after it was taken.
 */

import { SiloMeshError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { StrongGroup } from '../../consensus/group/strong-group.js'
import { STANDING_PREFIX } from '../../consensus/kv/group-keys.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import type { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import type { LedgerRecorder } from '../../items/storage/ledger-recorder.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { GossipDriver } from '../../mesh/gossip/gossip-driver.js'
import { type Closing, encodeStanding, type Holding } from '../../mesh/membership/core/retirement.js'
import { reportAtStop } from '../../mesh/membership/core/stopped-member.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import { writeStanding } from '../../mesh/membership/retirement-records.js'
import { isComplete } from '../../state/partition/replica-state.js'
import type { NodeConfig } from '../config/config.js'
import type { ReturnedServer } from './returned-server.js'

const ANSWER_MS = 2_000
const RETRY_MS = 200
/** After this time without a majority, the log says why the server is not ready. */
const PATIENCE_MS = 10_000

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
  readonly registry: Registry
  readonly returned: ReturnedServer
  readonly membershipError: Error | undefined
  readonly stopping: Promise<unknown> | undefined
}

export class StandingReport {
  /** Whether a report of this server may be standing. It then merges no writes, acknowledges none, and lets logins wait. */
  mayStand: boolean
  /**
   * Whether the member cell announces the option. It does so until a start without the option has deleted the last
   * report, so that removing the option is safe.
   */
  isAnnounced: boolean
  /** What this run has written in place of the report. */
  private runningEntry: Uint8Array | undefined

  /** `onWithdrawn` is called when the server may merge. */
  constructor(
    private readonly core: StandingReportParts,
    private readonly onWithdrawn: (hasCellChanged: boolean) => void,
  ) {
    const { config, directory } = core
    this.isAnnounced = directory.get(config.serverId)?.usesStandingReports === true
    this.mayStand = config.standingReport || this.isAnnounced
  }

  /** Deletes the last report, and keeps trying until a majority answers. */
  async withdraw(): Promise<void> {
    const { config, environment } = this.core
    const { clock, scheduler } = environment
    let warnAtMs = clock.monotonicMs() + PATIENCE_MS
    while (this.mayStand && !this.core.stopping && !this.core.returned.error) {
      // A server that has stopped in the middle of `leave` first learns whether it is still a member.
      const error = this.core.membershipError ?? (await this.tryToWithdraw())
      if (error === undefined) return
      if (clock.monotonicMs() >= warnAtMs) {
        warnAtMs = Number.POSITIVE_INFINITY
        config.logger.warn({ error }, AWAITS_MAJORITY)
      }
      await pause(scheduler, RETRY_MS)
    }
  }

  private async tryToWithdraw(): Promise<SiloMeshError | undefined> {
    const { config, durableState, registry } = this.core
    const { replica, starts } = durableState.incarnation
    const entry = config.standingReport ? encodeStanding({ replica, starts }) : undefined
    try {
      const success = writeStanding(config.serverId, entry)
      await registry.parts.store.transact({ success }, { timeoutMs: ANSWER_MS })
    } catch (error) {
      if (error instanceof SiloMeshError) return error
      throw error
    }
    if (this.core.stopping) return undefined
    this.runningEntry = entry
    this.mayStand = false
    const hasCellChanged = this.isAnnounced !== config.standingReport
    this.isAnnounced = config.standingReport
    this.onWithdrawn(hasCellChanged)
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
    const isInstalling = [...partitions.byName.values()].some((partition) => partition.isInstalling)
    return !isInstalling && !strong.voters.includes(incarnation.replica)
  }

  /** Call it after this server's last write. If it fails, the others wait for this server as they would after a crash. */
  async leave(): Promise<void> {
    const { config, durableState, recorder, registry } = this.core
    this.mayStand = true
    try {
      await durableState.committer.whenIdle()
      recorder?.writeSums()
      await recorder?.containerLines?.close()
      await Promise.all([durableState.whenAllDurable(), durableState.ledger?.flush()])
      const { replica, starts } = durableState.incarnation
      const key = STANDING_PREFIX + config.serverId
      const entry = encodeStanding({ replica, starts, report: this.report(), closing: this.closing() })
      const transaction = {
        // Without this comparison, a request that is delayed could take effect after the next start.
        comparisons: [{ key, target: 'value', operator: '=', operand: this.runningEntry! } as const],
        success: writeStanding(config.serverId, entry),
      }
      const { succeeded } = await registry.parts.store.transact(transaction, { timeoutMs: ANSWER_MS })
      if (!succeeded) config.logger.warn({}, `${NOT_LEFT}, because another process has used its name`)
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      config.logger.warn({ error }, NOT_LEFT)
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
  'this server may have left a standing report, so it loads nothing and lets nobody log in until a majority of the Raft group has answered'
const OUTDATED =
  'this server stops without having reached a majority of the Raft group. If it has taken writes, its earlier standing report hides them from backups and rollbacks until its next start'
const NOT_LEFT =
  'this server stops without a standing report, so retirements, restored servers, backups and rollbacks may wait for its return'
