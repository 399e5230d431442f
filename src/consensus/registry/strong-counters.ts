import { COUNTER_LIMIT } from '../../base/model/checks.js'
import {
  AbortedError,
  InvalidArgumentError,
  NoQuorumError,
  OutcomeUnknownError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline } from '../../base/util/deadline.js'
import { DEFAULT_STRONG_TIMEOUT_MS, type StrongKeys, type StrongOptions } from '../group/strong-keys.js'
import { change, type Plan } from './attempts.js'
import { counterKey } from './keys.js'
import { Turn } from './turns.js'
import { putText, text } from './values.js'

/** The most calls on this server that may wait for a strong counter. */
export const MAX_WAITING_INCREMENTS = 10_000

/** A write times out this much before its callers do, because only its error can say that nothing has changed, and why. */
const HEAD_START_MS = 10

interface Call {
  readonly delta: bigint
  readonly untilMs: number
  readonly resolve: (value: bigint) => void
  readonly reject: (error: unknown) => void
  isSent: boolean
  isOver: boolean
}

export interface StrongCountersParts {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
}

/**
 * Linearizable counters in the strong keys. Calls that arrive while their counter is being written are queued and
 * combined into the next write.
 */
export class StrongCounters {
  /**
   * The calls for each counter that is being written, until their outcome. Beyond `MAX_WAITING_INCREMENTS`, calls are
   * refused.
   */
  private readonly waiting = new Map<string, Call[]>()
  private count = 0

  /** `offsetOf` gives what a counter has outside the strong keys. It is part of every value that `add` returns, and is never stored. */
  constructor(
    private readonly parts: StrongCountersParts,
    private readonly offsetOf: (key: string) => bigint,
  ) {}

  /** What this server's copy of the strong keys has of the counter, which may be behind. */
  peek(key: string): bigint {
    const found = this.parts.store.get(counterKey(key))
    return found ? BigInt(text(found.value)) : 0n
  }

  /**
   * Adds `delta` and returns the new value. A delta of 0 is a read.
   * @throws InvalidArgumentError beyond 2^511, OverloadedError, NoQuorumError, NotRunningError: nothing has changed.
   * @throws OutcomeUnknownError, AbortedError: the addition may have happened, or may still happen.
   */
  async add(
    key: string,
    delta: bigint,
    { timeoutMs = DEFAULT_STRONG_TIMEOUT_MS, signal }: StrongOptions,
  ): Promise<bigint> {
    const { environment } = this.parts
    if (signal?.aborted) throw new AbortedError('the signal fired before the counter was changed')
    if (this.count >= MAX_WAITING_INCREMENTS)
      throw new OverloadedError(`${MAX_WAITING_INCREMENTS} calls wait for counters`)
    const deadline = new Deadline({
      environment,
      timeoutMs,
      signal,
      expired: () => {
        const what = `counter ${JSON.stringify(key)}`
        if (call.isSent) return new OutcomeUnknownError(`${what}: no answer in time`)
        return new NoQuorumError(`${what}: timed out while queued behind earlier calls`)
      },
    })
    let call!: Call
    const result = new Promise<bigint>((resolve, reject) => {
      const untilMs = environment.clock.monotonicMs() + timeoutMs
      call = { delta, untilMs, resolve, reject, isSent: false, isOver: false }
    })
    this.count += 1
    try {
      const others = this.waiting.get(key)
      if (others) others.push(call)
      else void this.run(key, [call])
      return await deadline.wait(result)
    } finally {
      call.isOver = true
      this.count -= 1
      deadline.dispose()
    }
  }

  /** Writes one batch of calls after another until the queue is empty. */
  private async run(key: string, first: Call[]): Promise<void> {
    const waiting: Call[] = []
    this.waiting.set(key, waiting)
    for (let calls = first; calls.length > 0; calls = waiting.splice(0)) {
      const open = calls.filter(({ isOver }) => !isOver)
      if (open.length > 0) await this.write(key, open)
    }
    this.waiting.delete(key)
  }

  private async write(key: string, calls: readonly Call[]): Promise<void> {
    let outcomes: (bigint | Error)[] = []
    try {
      for (const call of calls) call.isSent = true
      const untilMs = calls.reduce((latest, call) => Math.max(latest, call.untilMs), 0)
      const leftMs = untilMs - this.parts.environment.clock.monotonicMs()
      const timeoutMs = Math.max(leftMs / 2, leftMs - HEAD_START_MS)
      await change(this.parts, `counter ${JSON.stringify(key)}`, { timeoutMs }, () => {
        const { plan, results } = this.plan(key, calls)
        outcomes = results
        return plan
      })
      for (const [place, { resolve, reject }] of calls.entries()) {
        const outcome = outcomes[place]!
        if (typeof outcome === 'bigint') resolve(outcome)
        else reject(outcome)
      }
    } catch (error) {
      for (const { reject } of calls) reject(error)
    }
  }

  private plan(key: string, calls: readonly Call[]): { plan: Plan | undefined; results: (bigint | Error)[] } {
    const stored = counterKey(key)
    const offset = this.offsetOf(key)
    const before = offset + this.peek(key)
    let value = before
    const results = calls.map(({ delta }) => {
      const after = value + delta
      if (after > COUNTER_LIMIT || after < -COUNTER_LIMIT)
        return new InvalidArgumentError(`counter ${JSON.stringify(key)}: the value would be beyond 2^511`)
      value = after
      return after
    })
    if (value === before) return { plan: undefined, results }
    const operand = this.parts.store.get(stored)?.modRevision ?? 0
    const plan = {
      comparisons: [{ key: stored, target: 'mod-revision', operator: '=', operand }] as const,
      operations: [putText(stored, String(value - offset))],
      turn: new Turn(this.parts, stored),
    }
    return { plan, results }
  }
}
