import { SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { StrongStore } from '../../consensus/group/strong-store.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Holding } from './core/retirement.js'
import { numberIn } from './core/retiring.js'
import type { MemberDirectory } from './members.js'
import type { RetirementRecords } from './retirement-records.js'

export interface StoppedMembersOptions {
  readonly store: Pick<StrongStore, 'barrier'>
  readonly records: Pick<RetirementRecords, 'standing'>
  readonly directory: MemberDirectory
  readonly shared: Partition
  readonly logger: Logger
}

/** The standing reports of other members (invariant F10). `node/lifecycle/standing-report.ts` is the member's own side. */
export class StoppedMembers {
  private freshness: 'unknown' | 'asked' | 'fresh' = 'unknown'

  constructor(private readonly options: StoppedMembersOptions) {}

  /**
   * The member's report in this server's copy of the strong store. A caller that relies on it for safety must compare
   * the store in its write, or use `confirmedReportOf`.
   */
  reportOf(member: string): Holding | undefined {
    const { directory, records, shared } = this.options
    const report = records.standing.get(member)?.report
    if (report === undefined || report.replica !== directory.get(member)?.replica) return undefined
    // Every start writes the member's cell. That exposes a report which a recovery of the Raft group has brought back.
    const hasRunSince =
      shared.known(report.replica) > numberIn(report.shares, SHARED_PARTITION, report.replica)
    return hasRunSince ? undefined : report
  }

  /**
   * Like `reportOf`, but only a report that has stood during this run. A server that was restored from a backup has the
   * reports of that day, and its members may have merged its last writes since.
   */
  confirmedReportOf(member: string): Holding | undefined {
    const report = this.reportOf(member)
    if (report && this.freshness === 'unknown') void this.confirm()
    return this.freshness === 'fresh' ? report : undefined
  }

  private async confirm(): Promise<void> {
    const { logger, store } = this.options
    this.freshness = 'asked'
    try {
      await store.barrier()
      this.freshness = 'fresh'
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      logger.debug(
        { error },
        'the standing reports are not confirmed yet, so this server waits for their members',
      )
      this.freshness = 'unknown'
    }
  }
}
