import { SiloMeshError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Limit } from '../../base/util/deadline.js'
import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import { STANDING_PREFIX } from '../../consensus/kv/group-keys.js'
import { type Partitions, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { hasAll } from './core/host-entry.js'
import type { Holding, Standing } from './core/retirement.js'
import { numberIn } from './core/retiring.js'
import type { StoppedMember } from './core/stopped-member.js'
import type { MemberDirectory } from './members.js'
import type { RetirementRecords } from './retirement-records.js'

/** Without a majority in this time, a tool goes on as if no member had left a report. */
const READ_MS = 2_000

export interface StoppedMembersOptions {
  readonly store: Pick<StrongKeys, 'barrier' | 'get'>
  readonly records: Pick<RetirementRecords, 'standing'>
  /** The first revision since which the strong keys have lost no write. It is infinite until this server's copy is current. */
  readonly intactSince: () => number
  readonly directory: MemberDirectory
  readonly partitions: Pick<Partitions, 'byName' | 'gone' | 'shared'>
  /** The highest sequence number of a replica that is durable in this server's journal. */
  readonly durable: (partition: string, replica: ReplicaId) => number
  readonly logger: Logger
}

/**
 * The standing reports of other members (invariants F10 and F14). Whatever would wait for a member that does not answer asks
 * here first. `node/lifecycle/standing-report.ts` is the member's own side.
 */
export class StoppedMembers {
  constructor(private readonly options: StoppedMembersOptions) {}

  /** The member's entry in this server's copy of the strong keys, whether it has a report or not. */
  entryOf(member: string): Standing | undefined {
    return this.options.records.standing.get(member)
  }

  /**
   * The member's report, if it has stood during this run. A server that was restored from a backup has the reports of that day,
   * and its members may have merged its last writes since. A caller that needs the report to stand now must compare the strong keys in its write.
   */
  reportOf(member: string): Holding | undefined {
    const { intactSince, store } = this.options
    // A recovery of the Raft group, or a backend that has lost data, may have undone the withdrawal of an earlier report.
    const isIntact = (store.get(STANDING_PREFIX + member)?.modRevision ?? 0) >= intactSince()
    return isIntact ? this.storedReportOf(member) : undefined
  }

  /** Whether the member has a report. Until this server's copy of the strong keys is current, it goes by what that copy says. */
  seemsStopped(member: string): boolean {
    const isCurrent = Number.isFinite(this.options.intactSince())
    return (isCurrent ? this.reportOf(member) : this.storedReportOf(member)) !== undefined
  }

  private storedReportOf(member: string): Holding | undefined {
    const { directory, partitions, records } = this.options
    const report = records.standing.get(member)?.report
    if (report === undefined || report.replica !== directory.get(member)?.replica) return undefined
    // Every start writes the member's cell, even a start that withdraws nothing because it is of an earlier release.
    const hasRunSince =
      partitions.shared.known(report.replica) > numberIn(report.portions, SHARED_PARTITION, report.replica)
    return hasRunSince ? undefined : report
  }

  /** Like `reportOf`, with all that the report says. Only that of an occasional server counts, since any other may be playing. */
  get(member: string): StoppedMember | undefined {
    const { records, store } = this.options
    const report = this.reportOf(member)
    const closing = records.standing.get(member)?.closing
    const revision = store.get(STANDING_PREFIX + member)?.modRevision
    return report && closing && revision !== undefined ? { ...closing, report, revision } : undefined
  }

  /** Finds those of the members whose reports stand at some moment during this call. It finds none without a majority. */
  async read(
    members: readonly string[],
    { signal, timeoutMs }: Limit = { timeoutMs: READ_MS },
  ): Promise<Map<string, StoppedMember>> {
    const { directory, logger, store } = this.options
    const found = new Map<string, StoppedMember>()
    if (!members.some((member) => directory.get(member)?.usesStandingReports)) return found
    try {
      await store.barrier({ timeoutMs: Math.min(timeoutMs, READ_MS), ...(signal && { signal }) })
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      logger.debug({ error }, 'the standing reports cannot be confirmed, so their members count as away')
      return found
    }
    for (const member of members) {
      const stopped = this.get(member)
      if (stopped) found.set(member, stopped)
    }
    return found
  }

  /** Whether this server's journal has all that a stopped member holds, in the partitions that both have. */
  isHeldHere({ report }: StoppedMember): boolean {
    const { durable, partitions } = this.options
    return report.portions.every(({ partition: name, rows }) => {
      const partition = partitions.byName.get(name)
      if (partition?.takes !== 'everything') return true
      const needed = rows.filter(({ replica }) => !partitions.gone.isRetired(replica))
      return hasAll(partition, needed, (replica) => durable(name, replica))
    })
  }
}
