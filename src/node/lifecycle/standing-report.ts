/**
 * A member that stops cleanly leaves its whole version vector in the strong store, where it counts as the member's report on
 * every retirement and every restore (invariant F10, docs/internals/garbage-collection.md).
 *
 * The report stays true because the member merges nothing until a strong write has deleted it. That write also brings the
 * member every fence that was set meanwhile. Every start makes it, because a backup or a copy of the directory cannot know
 * whether a report was left after it was taken.
 */

import { SiloMeshError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { StrongGroup } from '../../consensus/group/strong-group.js'
import { STANDING_PREFIX } from '../../consensus/kv/group-keys.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { heldRows } from '../../mesh/membership/core/host-entry.js'
import { encodeStanding, type Holding } from '../../mesh/membership/core/retirement.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import { writeStanding } from '../../mesh/membership/retirement-records.js'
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
  readonly view: MeshView
  readonly strong: StrongGroup
  readonly registry: Registry
  readonly returned: ReturnedServer
  readonly membershipError: Error | undefined
  readonly stopping: Promise<unknown> | undefined
}

export class StandingReport {
  /** Whether a report of this server may be standing. It then merges no writes, and so acknowledges none. */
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
    const { config, durableState, registry } = this.core
    this.mayStand = true
    await durableState.committer.whenIdle()
    const { replica, starts } = durableState.incarnation
    const key = STANDING_PREFIX + config.serverId
    const transaction = {
      // Without this comparison, a request that is delayed could take effect after the next start.
      comparisons: [{ key, target: 'value', operator: '=', operand: this.runningEntry! } as const],
      success: writeStanding(config.serverId, encodeStanding({ replica, starts, report: this.report() })),
    }
    try {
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
    return {
      replica: durableState.incarnation.replica,
      knows: view.otherServers(),
      shares: partitions.map((partition) => ({ partition: partition.name, rows: heldRows(partition) })),
    }
  }
}

export const AWAITS_MAJORITY =
  'this server may have left a standing report, so it loads nothing until a majority of the Raft group has answered'
const NOT_LEFT =
  'this server stops without a standing report, so retirements and restored servers may wait for its return'
