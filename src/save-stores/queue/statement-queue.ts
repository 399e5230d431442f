/**
 * Batches the calls of all sessions on one pool, as a group commit does. A call is sent after the present turn if its
 * *lane*, the queue for its tables, is idle, and otherwise with the next statement. Each call has the outcome that it
 * would have had alone:
 *
 * - A batch that fails because of one call is split until that call is found. A call is never split, so it stays
 *   atomic.
 * - One connection waits in the database for a locked row. Further locked calls use none, and are retried at an
 *   interval.
 * - Large saves are batched only with each other. quotas.ts limits their connections, and those of each table.
 */
import type { Environment, Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { remember } from '../../base/util/remember.js'
import { Lane, type PendingCall } from './lane.js'
import { Quota, Quotas } from './quotas.js'
import type { Outcome, Statement } from './statement.js'

const LARGE_BYTES = 32 * 1024
const RETRY_GAP_MS = 50
/** Shorter waits are skipped, because timers are not that exact. */
const SHORTEST_WAIT_MS = 2
/** How long a kind of call is not batched, once the database has rejected its batched form and accepted the plain one. */
const BATCHING_PAUSE_MS = 60_000
/** How often in a row that must happen first. Once proves nothing, because the cause may have gone between the two attempts. */
const REJECTIONS_BEFORE_PAUSE = 3
const MAX_REJECTED_ROWS = 1_024
/** Quarters find a bad call with as many statements as halves do, but more of those run at the same time. */
const PARTS_OF_FAILED_BATCH = 4

export class StatementQueue {
  /** A lane for the small and one for the large calls of each table, and of each set of tables that a call has spanned. */
  private readonly lanesByName = new Map<string, Lane>()
  private readonly quotas: Quotas
  private readonly awaitingLock = new Lane([new Quota(1)])
  private readonly retrying = new Lane([new Quota(1)], RETRY_GAP_MS)
  /** All lanes, in the order in which they get the next free connection. */
  private readonly lanes = new Set([this.awaitingLock, this.retrying])
  /**
   * The rows whose latest call was rejected, with its statement. Their retries are sent separately, so that they fail
   * no further batch.
   */
  private readonly rejectedRows = new Map<string, object>()
  private readonly unbatchedUntilMs = new WeakMap<object, number>()
  private readonly batchRejections = new WeakMap<object, number>()
  private running = 0
  private isScheduled = false
  private timer: Timer | undefined

  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    private readonly connections: number,
  ) {
    this.quotas = new Quotas(connections)
  }

  /** Queues a call, and rejects as soon as the signal fires. A write that has been sent may still take effect then. */
  run<Call, Result>(statement: Statement<Call, Result>, call: Call, signal: AbortSignal): Promise<Result> {
    let unlisten = () => {}
    return new Promise<Result>((resolve, reject) => {
      const rows = statement.rowsOf(call)
      const bytes = statement.bytesOf?.(call) ?? 0
      const batchKey = this.batchKeyOf(statement, rows)
      const pending: PendingCall = {
        statement,
        call,
        rows,
        bytes,
        signal,
        batchKey,
        wasRejected: false,
        resolve,
        reject,
      }
      this.laneOf(pending).waiting.add(pending)
      unlisten = onAbort(signal, () => {
        for (const { waiting } of this.lanes) waiting.delete(pending)
        reject(signal.reason)
      })
      this.dispatchSoon()
    }).finally(() => unlisten())
  }

  private batchKeyOf(statement: object, rows: readonly string[]): PendingCall['batchKey'] {
    if (this.nowMs() < (this.unbatchedUntilMs.get(statement) ?? Number.NEGATIVE_INFINITY)) return 'alone'
    return this.hasRejectedRow(statement, rows) ? Symbol() : 'all'
  }

  private hasRejectedRow(statement: object, rows: readonly string[]): boolean {
    return rows.some((row) => this.rejectedRows.get(row) === statement)
  }

  private laneOf({ bytes, call, statement }: PendingCall): Lane {
    const tables = statement.tablesOf(call)
    const isLarge = bytes > LARGE_BYTES
    const name = `${isLarge} ${tables}`
    let lane = this.lanesByName.get(name)
    if (!lane) {
      lane = new Lane(this.quotas.forLane(tables, isLarge))
      this.lanesByName.set(name, lane)
      this.lanes.add(lane)
    }
    return lane
  }

  private dispatchSoon(): void {
    if (this.isScheduled) return
    this.isScheduled = true
    this.environment.scheduler.soon(() => {
      this.isScheduled = false
      this.dispatch()
    })
  }

  private dispatch(): void {
    this.timer?.cancel()
    let waitMs = Number.POSITIVE_INFINITY
    // A lane that has been served goes to the end, where this loop meets it again.
    for (const lane of this.lanes) {
      if (this.running >= this.connections) return
      const { dueMs } = lane
      if (dueMs === undefined) continue
      const leftMs = dueMs - this.nowMs()
      // Only a running statement keeps the process alive until a timer fires.
      if (leftMs >= SHORTEST_WAIT_MS && this.running > 0) {
        waitMs = Math.min(waitMs, leftMs)
        continue
      }
      this.lanes.delete(lane)
      this.lanes.add(lane)
      void this.send(lane)
    }
    if (Number.isFinite(waitMs)) this.timer = this.environment.scheduler.after(waitMs, () => this.dispatch())
  }

  private async send(lane: Lane): Promise<void> {
    const sinceMs = this.nowMs()
    const batch = lane.take(sinceMs)
    this.running += 1
    try {
      if (batch[0]!.batchKey === 'alone') await this.sendAlone(batch[0]!)
      else await this.sendBatch(batch, lane)
    } catch (error) {
      for (const { reject } of batch) reject(error)
    }
    this.running -= 1
    lane.ended(this.nowMs() - sinceMs)
    // The other rows have probably been released too.
    if (lane === this.awaitingLock) for (const pending of this.retrying.waiting) pending.batchKey = 'all'
    this.dispatchSoon()
  }

  private async sendAlone(pending: PendingCall): Promise<void> {
    const { call, signal, statement, wasRejected } = pending
    this.settle(pending, { result: await statement.one(call, signal) })
    if (!wasRejected) return
    const batchRejections = (this.batchRejections.get(statement) ?? 0) + 1
    this.batchRejections.set(statement, batchRejections)
    if (batchRejections >= REJECTIONS_BEFORE_PAUSE)
      this.unbatchedUntilMs.set(statement, this.nowMs() + BATCHING_PAUSE_MS)
  }

  private async sendBatch(batch: readonly PendingCall[], lane: Lane): Promise<void> {
    const calls = batch.map(({ call }) => call)
    const answer = await untilAllAbort(batch, (signal) => batch[0]!.statement.many(calls, signal))
    if (Array.isArray(answer)) this.batchRejections.delete(batch[0]!.statement)
    if (
      lane === this.retrying &&
      !(Array.isArray(answer) ? answer : [answer.batchFailure]).includes('locked')
    )
      lane.skipGap()
    if (Array.isArray(answer)) for (const [at, pending] of batch.entries()) this.settle(pending, answer[at]!)
    else if (batch.length === 1) this.settle(batch[0]!, answer.batchFailure)
    else {
      const parts = Array.from({ length: PARTS_OF_FAILED_BATCH }, () => Symbol())
      for (const [at, pending] of batch.entries()) requeue(pending, lane, parts[at % PARTS_OF_FAILED_BATCH]!)
    }
  }

  private settle(pending: PendingCall, outcome: Outcome<unknown>): void {
    const { rows, statement } = pending
    if (typeof outcome === 'object') {
      for (const row of rows) if (this.rejectedRows.get(row) === statement) this.rejectedRows.delete(row)
      pending.resolve(outcome.result)
    } else if (outcome !== 'locked') {
      // A row that was rejected before has failed in the plain form too, so its later success is no evidence against batching.
      pending.wasRejected = outcome === 'rejected' && !this.hasRejectedRow(statement, rows)
      if (outcome === 'rejected')
        for (const row of rows) remember(this.rejectedRows, row, statement, MAX_REJECTED_ROWS)
      requeue(pending, this.laneOf(pending), 'alone')
    } else if (this.awaitingLock.isIdle) requeue(pending, this.awaitingLock, 'alone')
    else requeue(pending, this.retrying, 'all')
  }

  private nowMs(): number {
    return this.environment.clock.monotonicMs()
  }
}

function requeue(pending: PendingCall, lane: Lane, batchKey: PendingCall['batchKey']): void {
  pending.batchKey = batchKey
  if (!pending.signal.aborted) lane.waiting.add(pending)
}

/** Runs a batch with a signal that fires once all its callers have aborted. */
function untilAllAbort<Result>(
  batch: readonly PendingCall[],
  work: (signal: AbortSignal) => Promise<Result>,
): Promise<Result> {
  if (batch.length === 1) return work(batch[0]!.signal)
  const all = new AbortController()
  let callers = batch.length
  const listeners = batch.map(({ signal }) =>
    onAbort(signal, () => {
      if (--callers === 0) all.abort(signal.reason)
    }),
  )
  return work(all.signal).finally(() => {
    for (const unlisten of listeners) unlisten()
  })
}
