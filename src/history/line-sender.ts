import { SiloMeshError } from '../base/model/errors.js'
import { serverOfReplica } from '../base/model/identity.js'
import type { Logger } from '../base/model/logger.js'
import { LAST_LINES_MS } from '../base/model/timings.js'
import type { Environment, Timer } from '../base/ports/environment.js'
import { holdsWithin, type Limit } from '../base/util/deadline.js'
import { nextPoll } from '../base/util/polls.js'
import type { DurableState } from '../durable/commit/durable-state.js'
import { partitionOfWorld, SHARED_PARTITION } from '../durable/commit/partitions.js'
import type { CopiedSpan } from '../durable/ledger/core/spans.js'
import type { StoredEntry } from '../durable/ledger/entry.js'
import type { Ledger } from '../durable/ledger/ledger.js'
import { encodeLines } from '../durable/ledger/lines.js'
import { heldRows } from '../mesh/membership/core/host-entry.js'
import { byRendezvous } from '../mesh/overlay/core/link-plan.js'
import type { LineBatch, NeededWrite } from './core/copy-messages.js'
import { type DueBatch, type HeldRun, lastLineOf, nextBatch } from './core/passing.js'

/** So many keepers get each line, so that the history of servers that are gone survives the loss of one. */
export const KEEPERS_FED = 2
/** The budget for each of them, except at a stop. */
export const PASSED_BYTES_A_SECOND = 256 * 1024
/** A keeper that is new, or has been away, gets about this much of the past. */
export const MAX_BACKLOG_BYTES = 8 * 1024 * 1024
/** The same at a plain stop, whose directory keeps the lines, and for the second keeper. */
const STOP_WAIT_MS = 1_000
const TICK_MS = 500
const ANSWER: Limit = { timeoutMs: 2_000 }
/** A keeper without a ledger is asked again after so long, since it may have been restarted with one. */
const REFUSED_MS = 60_000

export interface LineSenderOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly serverId: string
  readonly logger: Logger
  readonly durableState: DurableState
  readonly ledger: Ledger
  readonly meshTimeMs: () => number
  /** Whether any other member is a keeper, reachable or not. */
  readonly hasKeepers: () => boolean
  /** The other keepers that can be reached and whose version keeps copies. */
  readonly keepers: () => readonly string[]
  /** Resolves to undefined without an answer, and to no runs at all if the keeper keeps no copies. */
  readonly pass: (
    keeper: string,
    batch: LineBatch | undefined,
    limit: Limit,
  ) => Promise<{ readonly held: readonly HeldRun[] | undefined } | undefined>
}

/** The exchange with one keeper. */
interface Feed {
  /** Its last answer. */
  held?: readonly HeldRun[] | undefined
  /** See `CopiedSpan.unsavedSinceMs`, as of the last batch that it has answered. It is 0 until then. */
  unsavedSinceMs: number
  isBusy: boolean
  /** By the monotonic clock. */
  dueMs: number
  refusesUntilMs: number
}

/** Passes the players' lines of this server to keepers, in the background and from the ledger's own files. */
export class LineSender {
  /** Set by `finish` if there are lines and no keeper holds the last ones. */
  whyLost: string | undefined
  /** By keeper. Each tick drops those that cannot be reached. */
  private readonly feeds = new Map<string, Feed>()
  private timer: Timer | undefined
  private end: CopiedSpan['end']
  private isStopped = false
  private isFailing = false

  constructor(private readonly options: LineSenderOptions) {}

  /** Starts the work once the mesh has a keeper. */
  membersChanged(): void {
    if (!this.timer && !this.isStopped && this.options.hasKeepers()) this.tick()
  }

  /** Passes the last lines, without regard to the budget. It must be called after the last operation. */
  async finish(isLeaving: boolean): Promise<void> {
    const { ledger } = this.options
    this.isStopped = true
    this.timer?.cancel()
    if (this.receivers().length > 0 && (await this.passRest(isLeaving))) return
    const hasLines = ledger.counts.total > 0 || ledger.written.runs().some((run) => run.upTo > run.start)
    if (hasLines) this.whyLost = this.whyUnheld()
  }

  /** Returns whether a keeper holds everything. */
  private async passRest(isLeaving: boolean): Promise<boolean> {
    const { durableState, environment, ledger } = this.options
    const written = durableState.committer.whenIdle().then(() => ledger.flush())
    void written.then(
      () => {
        this.end = isLeaving ? 'left' : 'stopped'
      },
      (error: unknown) => this.failed(error),
    )
    let heldMs: number | undefined
    const isOver = () => {
      const nowMs = environment.clock.monotonicMs()
      const receivers = this.receivers()
      if (this.end === undefined) return false
      const behind = receivers.filter(([, { held }]) => !held || this.dueFor(held))
      if (behind.length < receivers.length) heldMs ??= nowMs
      for (const [keeper, feed] of behind) void this.step(keeper, feed)
      return behind.length === 0 || (heldMs !== undefined && nowMs - heldMs >= STOP_WAIT_MS)
    }
    await holdsWithin(environment, isOver, isLeaving ? LAST_LINES_MS : STOP_WAIT_MS, 5)
    return heldMs !== undefined
  }

  private whyUnheld(): string {
    if (!this.options.hasKeepers()) return 'no other server is a keeper'
    if (this.receivers().length > 0) return 'no keeper has confirmed them in time'
    return this.feeds.size > 0 ? 'no keeper keeps a ledger' : 'no keeper can be reached'
  }

  private tick(): void {
    const { clock, scheduler } = this.options.environment
    this.timer = nextPoll(scheduler, TICK_MS, () => this.tick())
    for (const [keeper, feed] of this.receivers())
      if (feed.dueMs <= clock.monotonicMs()) void this.step(keeper, feed)
  }

  private receivers(): [string, Feed][] {
    const { environment, keepers, serverId } = this.options
    const reachable = byRendezvous(serverId, keepers())
    for (const keeper of this.feeds.keys()) if (!reachable.includes(keeper)) this.feeds.delete(keeper)
    for (const keeper of reachable)
      if (!this.feeds.has(keeper))
        this.feeds.set(keeper, { unsavedSinceMs: 0, isBusy: false, dueMs: 0, refusesUntilMs: 0 })
    return reachable
      .map((keeper): [string, Feed] => [keeper, this.feeds.get(keeper)!])
      .filter(([, { refusesUntilMs }]) => refusesUntilMs <= environment.clock.monotonicMs())
      .slice(0, KEEPERS_FED)
  }

  /** Sends one batch, or first asks what the keeper holds. */
  private async step(keeper: string, feed: Feed): Promise<void> {
    const { environment, pass } = this.options
    if (feed.isBusy) return
    const due = feed.held && (this.dueFor(feed.held) ?? this.dueAfterSave(feed))
    if (feed.held && !due) return
    feed.isBusy = true
    try {
      const beganMs = environment.clock.monotonicMs()
      const batch = due && (await this.batchOf(due))
      feed.dueMs = beganMs + ((batch?.lines.length ?? 0) * 1_000) / PASSED_BYTES_A_SECOND
      const answer = await pass(keeper, batch, ANSWER)
      feed.held = answer?.held
      if (answer && batch) feed.unsavedSinceMs = batch.span.unsavedSinceMs ?? Number.POSITIVE_INFINITY
      if (answer && !answer.held) feed.refusesUntilMs = environment.clock.monotonicMs() + REFUSED_MS
      this.isFailing = false
    } catch (error) {
      this.failed(error)
    } finally {
      feed.isBusy = false
    }
  }

  private failed(error: unknown): void {
    if (!(error instanceof SiloMeshError)) throw error
    if (!this.isFailing && !this.isStopped)
      this.options.logger.warn({ error }, 'ledger lines cannot be passed to a keeper for now')
    this.isFailing = true
  }

  private dueFor(held: readonly HeldRun[]): DueBatch | undefined {
    const { durableState, ledger } = this.options
    // The mesh may have refused the last writes of a retired replica for good.
    const runs = ledger.written
      .runs()
      .filter(({ isCurrent, replica }) => isCurrent || !durableState.partitions.gone.has(replica))
    return nextBatch(runs, held, ledger.written.positionBefore(MAX_BACKLOG_BYTES), this.end !== undefined)
  }

  /** A save writes no line, so a batch without lines tells the keeper that the moves before it are final. */
  private dueAfterSave({ held, unsavedSinceMs }: Feed): DueBatch | undefined {
    if (unsavedSinceMs === Number.POSITIVE_INFINITY) return undefined
    const run = this.options.ledger.written.runs().find(({ isCurrent }) => isCurrent)
    const upTo = held?.find((each) => each.run === run?.id)?.upTo
    const isDue = run && upTo !== undefined && this.unsavedSinceMs(upTo) > unsavedSinceMs
    return isDue ? { run, follows: upTo, after: upTo } : undefined
  }

  /** The undo log forgets an undone move at once, so the undos that the keeper has yet to get count as well. */
  private unsavedSinceMs(position: number): number {
    const { durableState, ledger } = this.options
    return Math.min(durableState.checkpoints.unsavedSinceMs(), ledger.undoneBehindMs(position))
  }

  /** @throws DiskError, and what the journal throws */
  private async batchOf({ after, follows, run }: DueBatch): Promise<LineBatch> {
    const { durableState, environment, ledger } = this.options
    const end = run.isCurrent ? this.end : 'stopped'
    const read = after < run.upTo ? await ledger.written.after(Math.max(after, run.start)) : []
    const placed = read.filter(({ position }) => position <= run.upTo)
    const entries = placed.map(({ entry, position }) => ({ ...entry, origin: { run: run.id, position } }))
    const needs = await this.writesOf(entries)
    const upTo = placed.at(-1)?.position ?? Math.max(after, lastLineOf(run))
    const nowMs = wholeMs(environment.clock.wallMs())
    const times = entries.map(({ timeMs }) => wholeMs(timeMs))
    const isLast = end !== undefined && upTo >= lastLineOf(run)
    if (isLast && run.isCurrent) times.push(nowMs)
    const { beganMs, id, previous } = run
    const replica = run.isCurrent ? durableState.incarnation.replica : run.replica
    // What could be undone during an earlier run is no longer known.
    const unsavedSinceMs = run.isCurrent ? this.unsavedSinceMs(upTo) : 0
    const { fenced, retired } = durableState.partitions.gone
    const gone = [fenced, retired].map((replicas) => replicas.get(this.options.serverId))
    const span = {
      run: { id, replica, beganMs, previous },
      after,
      upTo,
      // A batch without lines vouches for no time, since a line is written some time after its operation.
      sinceMs: times.length > 0 ? Math.min(...times) : nowMs,
      untilMs: times.length > 0 ? Math.max(...times) : beganMs,
      unsavedSinceMs: Number.isFinite(unsavedSinceMs) ? wholeMs(unsavedSinceMs) : undefined,
      predecessor: gone.find((last) => last !== undefined && last < replica),
      end: isLast ? end : undefined,
      lacksMachines: ledger.written.hasMachines,
      lacksWorlds: [],
      clockOffsetMs: nowMs - this.options.meshTimeMs(),
    }
    return { span, follows, needs, lines: encodeLines(entries) }
  }

  /** All that this server has written so far in the partitions of these lines, as whichever of its replicas. */
  private async writesOf(entries: readonly StoredEntry[]): Promise<NeededWrite[]> {
    const { durableState, serverId } = this.options
    const worlds = new Set(entries.flatMap((entry) => (entry.type === 'gap' ? [] : [entry.world])))
    const needs: NeededWrite[] = []
    for (const world of worlds) {
      const name = world === undefined ? SHARED_PARTITION : partitionOfWorld(world)
      const partition = durableState.partitions.byName.get(name)
      if (!partition) continue
      // After a start, writes are durable before they have their numbers.
      await durableState.committer.groupOfDurable(partition).numbered.wait()
      for (const row of heldRows(partition))
        if (serverOfReplica(row.replica) === serverId) needs.push({ partition: name, ...row })
    }
    return needs
  }
}

function wholeMs(timeMs: number): number {
  return Math.max(0, Math.floor(timeMs))
}
