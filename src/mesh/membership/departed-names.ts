import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { GoneServers } from '../../state/model/gone-servers.js'
import type { MemberDirectory } from './members.js'
import { MAX_RETIRED_AT_ONCE, planRetirement, type RetireParts } from './retire.js'
import { changeRecords } from './retirement-parts.js'

export interface DepartedNamesOptions extends RetireParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly directory: MemberDirectory
  readonly gone: GoneServers
  /** This server belongs to a strong group, and may write there. */
  readonly canWrite: () => boolean
  /** Whether a retirement is open that somebody waits for. */
  readonly isRetiring: () => boolean
}

const LOOK_EVERY_MS = 10_000
/**
 * A server that returns within the grace period folds its own cells, which needs no strong write. Benchmarks shorten
 * the period.
 */
export const DEPARTED_NAMES = { graceMs: 600_000 }

/**
 * Retires memory-only servers that stopped cleanly and have not returned. Without this, a network that uses a new
 * server name for each match would keep the cells of all of them. No operator is needed, because the process
 * announced its own departure.
 */
export class DepartedNames {
  /**
   * When this server first saw each replica as departed. Each check drops replicas that have been retired or have
   * returned.
   */
  private sinceMs = new Map<string, number>()
  private timer: Timer | undefined

  constructor(private readonly options: DepartedNamesOptions) {}

  start(): void {
    this.timer = this.options.environment.scheduler.after(LOOK_EVERY_MS, () => {
      this.start()
      this.look()
    })
  }

  stop(): void {
    this.timer?.cancel()
  }

  private look(): void {
    const { canWrite, directory, environment, gone, isRetiring, logger, serverId, view } = this.options
    if (!canWrite()) return
    const nowMs = environment.clock.monotonicMs()
    const departed = [...directory.all()].filter(
      ([, record]) => record.departed && record.memoryOnly && !gone.has(record.replica),
    )
    this.sinceMs = new Map(departed.map(([, { replica }]) => [replica, this.sinceMs.get(replica) ?? nowMs]))
    if (departed.length === 0) return
    // A retirement needs a report from every member.
    const live = new Set(view.liveServers())
    const canAllReport = view
      .knownServers()
      .every((server) => live.has(server) || view.standingReportOf(server))
    if (!canAllReport || isRetiring() || view.witness() !== serverId) return
    const due = departed.filter(
      ([, { replica }]) => nowMs - this.sinceMs.get(replica)! >= DEPARTED_NAMES.graceMs,
    )
    if (due.length === 0) return
    // Evaluated at each attempt, because a server may have returned in the meantime.
    const stillGone = () =>
      due
        .slice(0, MAX_RETIRED_AT_ONCE)
        .flatMap(([server, { replica }]) => (view.lastReplicaOf(server) === replica ? [server] : []))
    changeRecords(this.options, 'retirement', {}, () => planRetirement(this.options, stillGone())).catch(
      (error: unknown) =>
        logger.warn({ error }, 'departed servers were not retired; this server tries again'),
    )
  }
}
