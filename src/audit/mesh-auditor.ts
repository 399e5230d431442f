import { encodeMessage } from '../base/codec/encode.js'
import { MessageType } from '../base/codec/message-type.js'
import type { WireTuple } from '../base/codec/wire-value.js'
import { AbortedError, InvalidArgumentError, NotRunningError, OverloadedError } from '../base/model/errors.js'
import type { Environment, Timer } from '../base/ports/environment.js'
import { onAbort } from '../base/util/abort.js'
import type { DurableState } from '../durable/commit/durable-state.js'
import { LineKeeper } from '../history/line-keeper.js'
import type { DuplicateWatch } from '../items/retries/duplicate-watch.js'
import type { WithdrawalDrivers } from '../items/withdrawals/withdrawal-drivers.js'
import type { PeerLink } from '../mesh/gossip/core/peer.js'
import type { GossipDriver } from '../mesh/gossip/gossip-driver.js'
import { PeerRequests } from '../mesh/link/peer-requests.js'
import type { MeshView } from '../mesh/membership/mesh-view.js'
import { Comparison } from './core/comparison.js'
import type { AuditSources } from './core/item-sums.js'
import { answerFromTuple, answerToTuple, askFromTuple, askToTuple } from './core/messages.js'
import { concludeAudit } from './core/report.js'
import { AuditSessions } from './core/sessions.js'
import { Survey } from './core/survey.js'
import { type AuditEntry, auditItems } from './item-audit.js'
import { describeAudit, type MeshAudit, type OtherGroupMember } from './mesh-audit.js'
import { ReportRequests, type ReportRequestsOptions } from './report-requests.js'

/** Options of `node.audit.mesh()`. */
export interface MeshAuditOptions {
  /**
   * How long to try, in milliseconds; default 30,000. What is not compared by then is reported as undecided.
   */
  readonly timeoutMs?: number
  /** Ends the audit; the call rejects with AbortedError. */
  readonly signal?: AbortSignal
  /** Called periodically with the number of rows checked on all servers and the estimated total. */
  readonly onProgress?: (progress: AuditProgress) => void
}

/** How far an audit of the mesh has got. Both numbers count rows on all servers. */
export interface AuditProgress {
  /** Rows checked so far. */
  readonly done: number
  /** About how many rows there are to check. It may grow. */
  readonly total: number
}

export interface MeshAuditorOptions
  extends Pick<
    ReportRequestsOptions,
    'cutLedger' | 'findings' | 'isSaveBusy' | 'logger' | 'reportRuns' | 'vocabulary' | 'writeSums'
  > {
  readonly environment: Environment
  readonly serverId: string
  readonly isKeeper: () => boolean
  readonly durableState: DurableState
  readonly settlements: WithdrawalDrivers
  readonly duplicates: Pick<DuplicateWatch, 'list'>
  readonly view: MeshView
  readonly gossip: GossipDriver
  /** Linked servers that belong to another strong group. */
  readonly groups: { readonly others: readonly OtherGroupMember[] }
}

export const DEFAULT_AUDIT_TIMEOUT_MS = 30_000
const MAX_AUDIT_TIMEOUT_MS = 24 * 60 * 60 * 1000
/** The interval between progress checks, and between questions to one server. */
const TICK_MS = 50
/** A question without an answer is asked again after so long. */
const REASK_MS = 1_000
/** A server without a link for so long is not waited for. */
const UNREACHABLE_AFTER_MS = 3_000
/** The time spent on audits per turn of the event loop, and the rows checked between clock readings. */
const SLICE_MS = 2
const ROWS_A_STEP = 200

interface Asked {
  readonly comparison: Comparison
  linkedMs: number
}

interface Audit {
  readonly id: number
  readonly own: Survey
  readonly servers: ReadonlyMap<string, Asked>
  readonly finish: (error?: Error) => void
}

/** Drives the audits that this server is asked for, and one of its own at a time. */
export class MeshAuditor {
  readonly reportRequests: ReportRequests
  private readonly sessions: AuditSessions
  /** A question may get several answers, so these requests only tell when the next one may be asked. */
  private readonly questions: PeerRequests<undefined>
  private audit: Audit | undefined
  private lastId = 0
  private isWorking = false
  private expiry: Timer | undefined
  private stopped = false

  private readonly sources: AuditSources

  constructor(private readonly options: MeshAuditorOptions) {
    const { durableState, settlements } = options
    this.sources = {
      partitions: durableState.partitions.byName,
      forgeries: () => options.gossip.signedSums.findings(),
      unnumbered: (partition) => durableState.committer.unnumberedGenerations(partition),
      undecided: (partition, entry) => settlements.of(partition).undecided(entry),
    }
    this.questions = new PeerRequests(options.environment.scheduler)
    this.sessions = new AuditSessions(this.sources)
    this.reportRequests = new ReportRequests({
      environment: options.environment,
      ledger: () => durableState.ledger,
      proveDisk: () => durableState.proveDisk(),
      vocabulary: options.vocabulary,
      writeSums: options.writeSums,
      findings: options.findings,
      cutLedger: options.cutLedger,
      isSaveBusy: options.isSaveBusy,
      reportRuns: options.reportRuns,
      logger: options.logger,
      keeper: new LineKeeper({
        environment: options.environment,
        partitions: durableState.partitions.byName,
        durable: (partition, replica) =>
          options.gossip.replicator.acknowledgements.get(options.serverId, partition, replica),
        isMember: (server) => !options.view.hasDeparted(server),
        copies: async () => (options.isKeeper() ? durableState.ledger?.copies() : undefined),
      }),
      linkTo: (server) => this.linkTo(server),
    })
  }

  /** Every item of this server, in slices. */
  items(signal: AbortSignal | undefined): AsyncGenerator<AuditEntry> {
    return auditItems(this.sources, this.options.environment.scheduler, signal)
  }

  /** Rejects with InvalidArgumentError, OverloadedError (one audit at a time), AbortedError, NotRunningError. */
  auditMesh(options: MeshAuditOptions): Promise<MeshAudit> {
    const { timeoutMs = DEFAULT_AUDIT_TIMEOUT_MS, signal, onProgress } = options
    if (!(Number.isFinite(timeoutMs) && timeoutMs > 0 && timeoutMs <= MAX_AUDIT_TIMEOUT_MS))
      return Promise.reject(new InvalidArgumentError(`timeoutMs: above 0, at most ${MAX_AUDIT_TIMEOUT_MS}`))
    if (this.stopped) return Promise.reject(new NotRunningError('the node has stopped'))
    if (this.audit) return Promise.reject(new OverloadedError('an audit of this server is under way'))
    if (signal?.aborted) return Promise.reject(new AbortedError('audit aborted'))
    const { clock, scheduler } = this.options.environment
    const endMs = clock.monotonicMs() + timeoutMs
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined
      const finish = (error?: Error) => {
        timer?.cancel()
        unlisten()
        this.audit = undefined
        const report = error ?? this.report(audit)
        this.end(audit)
        if (report instanceof Error) reject(report)
        else resolve(report)
      }
      const audit = this.begin(finish)
      this.audit = audit
      const unlisten = onAbort(signal, () => audit.finish(new AbortedError('audit aborted')))
      const tick = () => {
        const nowMs = clock.monotonicMs()
        this.ask(audit, nowMs)
        if (this.isFinished(audit, nowMs) || nowMs >= endMs) return finish()
        timer = scheduler.after(TICK_MS, tick)
        onProgress?.(progressOf(audit))
      }
      this.workSoon()
      tick()
    })
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    if (this.stopped || this.reportRequests.receive(server, type, tuple)) return
    if (type === MessageType.auditAnswer) {
      const asked = this.audit?.servers.get(server)
      const answer = answerFromTuple(tuple)
      if (!asked || !answer) return
      this.questions.answered(server, answer.id, undefined)
      asked.comparison.take(answer)
      // The answer may require a scan of local cells.
      this.workSoon()
      return
    }
    const ask = askFromTuple(tuple)
    if (!ask) return
    const answers = this.sessions.ask(server, ask, this.options.environment.clock.monotonicMs())
    // An answer that the link does not take is asked for again.
    for (const answer of answers) this.linkTo(server)?.sendBulk(encodeMessage(answerToTuple(answer)))
    this.expireLater()
    this.workSoon()
  }

  stop(): void {
    this.stopped = true
    this.audit?.finish(new NotRunningError('the node stopped'))
    this.expiry?.cancel()
    this.sessions.close()
    this.reportRequests.stop()
  }

  private begin(finish: Audit['finish']): Audit {
    const { environment, view } = this.options
    const id = ++this.lastId + Math.floor(environment.random.uniform() * 2 ** 32) * 2 ** 16
    const own = new Survey(this.sources)
    const nowMs = environment.clock.monotonicMs()
    const names = view.otherServers().sort()
    const servers = names.map((server): [string, Asked] => [
      server,
      { comparison: new Comparison(server, id, own), linkedMs: nowMs },
    ])
    return { id, own, servers: new Map(servers), finish }
  }

  private ask({ id, servers }: Audit, nowMs: number): void {
    for (const [server, asked] of servers) {
      const link = this.linkTo(server)
      asked.comparison.advance()
      if (!link) continue
      asked.linkedMs = nowMs
      const question = asked.comparison.next()
      if (!question || this.questions.isOpen(server, id)) continue
      const send = () => link.sendControl(encodeMessage(askToTuple(question)))
      void this.questions.ask({ server, key: id, send, timeoutMs: REASK_MS })
    }
  }

  private isFinished({ own, servers }: Audit, nowMs: number): boolean {
    for (const { comparison, linkedMs } of servers.values()) {
      if (!comparison.isDone && nowMs - linkedMs < UNREACHABLE_AFTER_MS) return false
    }
    return own.isComplete && own.verdict().overdrawnCount === 0
  }

  private report({ own, servers }: Audit): MeshAudit {
    const verdict = own.isComplete ? own.verdict() : undefined
    const findings = [...servers].map(([server, { comparison }]) =>
      comparison.findings(this.linkTo(server) !== undefined),
    )
    const { duplicates, groups, serverId } = this.options
    const others = { otherGroups: groups.others, duplicates: duplicates.list() }
    return describeAudit(concludeAudit(verdict, findings), serverId, verdict, findings, others)
  }

  private end({ id, own, servers }: Audit): void {
    own.close()
    this.questions.abandon()
    const end = encodeMessage(askToTuple({ id, type: 'end' }))
    for (const server of servers.keys()) this.linkTo(server)?.sendControl(end)
  }

  private linkTo(server: string): PeerLink | undefined {
    return this.options.gossip.linkTo(server)
  }

  private workSoon(): void {
    if (this.isWorking) return
    this.isWorking = true
    this.options.environment.scheduler.soon(() => {
      this.isWorking = false
      if (!this.stopped && this.work()) this.workSoon()
    })
  }

  /** Returns whether there is more to do. */
  private work(): boolean {
    const { clock } = this.options.environment
    const untilMs = clock.monotonicMs() + SLICE_MS
    for (;;) {
      const forOthers = this.sessions.work(ROWS_A_STEP)
      const forItself = this.audit?.own.work(ROWS_A_STEP) ?? false
      if (!forOthers && !forItself) return false
      if (clock.monotonicMs() >= untilMs) return true
    }
  }

  private expireLater(): void {
    if (this.sessions.size === 0) return
    const { clock, scheduler } = this.options.environment
    this.expiry ??= scheduler.after(1_000, () => {
      this.expiry = undefined
      this.sessions.expire(clock.monotonicMs())
      this.expireLater()
    })
  }
}

function progressOf({ own, servers }: Audit): AuditProgress {
  let { done, total } = own.progress
  for (const { comparison } of servers.values()) {
    done += comparison.progress.done
    total += comparison.progress.total
  }
  return { done, total }
}
