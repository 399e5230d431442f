/**
 * Lets all sessions on one pool share their round trips, as a group commit does. A call leaves after the present turn if its lane is
 * idle, and otherwise with the next statement. Each call has the outcome that it would have had alone:
 *
 * - A statement that one call has spoilt is divided until that call is found. A call itself is never divided, so a cut stays whole.
 * - One connection waits in the database for a locked row. Further locked calls hold none, and are tried again now and then.
 * - Large saves share statements only with each other. quotas.ts limits their connections, and those of each table.
 */
import type { Environment, Timer } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { remember } from '../../base/util/remember.js'
import { Lane, type Pending } from './lane.js'
import { Quota, Quotas } from './quotas.js'
import type { Outcome, Statement } from './statement.js'

const LARGE_BYTES = 32 * 1024
const RETRY_GAP_MS = 50
/** No timer is more exact. */
const SHORTEST_WAIT_MS = 2
/** How long a kind of call is made one by one, once the database has rejected its shared form and taken the plain one. */
const UNSHARED_MS = 60_000
/** That has to happen so often in a row, because a cause may also have gone between the two attempts. */
const DOUBTS_BEFORE_UNSHARED = 3
const MAX_SUSPECTS = 1_024
/** Quarters find a bad call with as many statements as halves do, but more of those run at the same time. */
const PARTS_OF_SPOILT = 4

export class StatementQueue {
  /** One for the small and one for the large calls of each table, and of each set of tables that a cut has spanned. */
  private readonly named = new Map<string, Lane>()
  private readonly quotas: Quotas
  private readonly awaitingLock = new Lane([new Quota(1)])
  private readonly retrying = new Lane([new Quota(1)], RETRY_GAP_MS)
  /** In the order in which they get the next free connection. */
  private readonly lanes = new Set([this.awaitingLock, this.retrying])
  /** The rows whose latest call was rejected, with its statement. Their repetitions must not spoil one batch after another. */
  private readonly suspects = new Map<string, object>()
  private readonly unsharedUntilMs = new WeakMap<object, number>()
  private readonly doubts = new WeakMap<object, number>()
  private running = 0
  private isScheduled = false
  private timer: Timer | undefined

  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    private readonly connections: number,
  ) {
    this.quotas = new Quotas(connections)
  }

  /** Rejects as soon as the signal fires. A write that has left may still land then, as may any write that is given up. */
  run<Call, Result>(statement: Statement<Call, Result>, call: Call, signal: AbortSignal): Promise<Result> {
    let unlisten = () => {}
    return new Promise<Result>((resolve, reject) => {
      const rows = statement.rowsOf(call)
      const bytes = statement.bytesOf?.(call) ?? 0
      const party = this.partyOf(statement, rows)
      const pending: Pending = {
        statement,
        call,
        rows,
        bytes,
        signal,
        party,
        wasRejected: false,
        resolve,
        reject,
      }
      this.homeOf(pending).waiting.add(pending)
      unlisten = onAbort(signal, () => {
        for (const { waiting } of this.lanes) waiting.delete(pending)
        reject(signal.reason)
      })
      this.dispatchSoon()
    }).finally(() => unlisten())
  }

  private partyOf(statement: object, rows: readonly string[]): Pending['party'] {
    if (this.nowMs() < (this.unsharedUntilMs.get(statement) ?? Number.NEGATIVE_INFINITY)) return 'alone'
    return this.isSuspect(statement, rows) ? Symbol() : 'all'
  }

  private isSuspect(statement: object, rows: readonly string[]): boolean {
    return rows.some((row) => this.suspects.get(row) === statement)
  }

  private homeOf({ bytes, call, statement }: Pending): Lane {
    const tables = statement.tablesOf(call)
    const isLarge = bytes > LARGE_BYTES
    const name = `${isLarge} ${tables}`
    let lane = this.named.get(name)
    if (!lane) {
      lane = new Lane(this.quotas.forLane(tables, isLarge))
      this.named.set(name, lane)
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
      if (batch[0]!.party === 'alone') await this.sendAlone(batch[0]!)
      else await this.sendShared(batch, lane)
    } catch (error) {
      for (const { reject } of batch) reject(error)
    }
    this.running -= 1
    lane.ended(this.nowMs() - sinceMs)
    // The other rows have probably been released too.
    if (lane === this.awaitingLock) for (const pending of this.retrying.waiting) pending.party = 'all'
    this.dispatchSoon()
  }

  private async sendAlone(pending: Pending): Promise<void> {
    const { call, signal, statement, wasRejected } = pending
    this.settle(pending, { result: await statement.one(call, signal) })
    if (!wasRejected) return
    const doubts = (this.doubts.get(statement) ?? 0) + 1
    this.doubts.set(statement, doubts)
    if (doubts >= DOUBTS_BEFORE_UNSHARED) this.unsharedUntilMs.set(statement, this.nowMs() + UNSHARED_MS)
  }

  private async sendShared(batch: readonly Pending[], lane: Lane): Promise<void> {
    const calls = batch.map(({ call }) => call)
    const answer = await whileWanted(batch, (signal) => batch[0]!.statement.many(calls, signal))
    if (Array.isArray(answer)) this.doubts.delete(batch[0]!.statement)
    if (lane === this.retrying && !(Array.isArray(answer) ? answer : [answer.spoiltBy]).includes('locked'))
      lane.skipGap()
    if (Array.isArray(answer)) for (const [at, pending] of batch.entries()) this.settle(pending, answer[at]!)
    else if (batch.length === 1) this.settle(batch[0]!, answer.spoiltBy)
    else {
      const parts = Array.from({ length: PARTS_OF_SPOILT }, () => Symbol())
      for (const [at, pending] of batch.entries()) requeue(pending, lane, parts[at % PARTS_OF_SPOILT]!)
    }
  }

  private settle(pending: Pending, outcome: Outcome<unknown>): void {
    const { rows, statement } = pending
    if (typeof outcome === 'object') {
      for (const row of rows) if (this.suspects.get(row) === statement) this.suspects.delete(row)
      pending.resolve(outcome.result)
    } else if (outcome !== 'locked') {
      // A suspect has failed in its plain form too, so its success will say nothing against the shared one.
      pending.wasRejected = outcome === 'rejected' && !this.isSuspect(statement, rows)
      if (outcome === 'rejected')
        for (const row of rows) remember(this.suspects, row, statement, MAX_SUSPECTS)
      requeue(pending, this.homeOf(pending), 'alone')
    } else if (this.awaitingLock.isIdle) requeue(pending, this.awaitingLock, 'alone')
    else requeue(pending, this.retrying, 'all')
  }

  private nowMs(): number {
    return this.environment.clock.monotonicMs()
  }
}

function requeue(pending: Pending, lane: Lane, party: Pending['party']): void {
  pending.party = party
  if (!pending.signal.aborted) lane.waiting.add(pending)
}

/** A shared statement is given up with the last of its callers. */
function whileWanted<Result>(
  batch: readonly Pending[],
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
