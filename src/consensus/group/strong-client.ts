import { encodeMessage } from '../../base/codec/encode.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import {
  AbortedError,
  ConflictError,
  NoQuorumError,
  NotRunningError,
  OutcomeUnknownError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import { checkedCommand, requestToTuple } from '../kv/command-codec.js'
import { type Command, withoutSession } from '../kv/commands.js'
import type { Result } from '../kv/results.js'
import type { ProposalOutcome, ReadOutcome } from '../raft/ready.js'
import type { ProposeResult, ReadResult } from '../raft/transitions.js'
import { DEFAULT_STRONG_TIMEOUT_MS, type StrongOptions } from './strong-keys.js'

/** Commands of this server that may be under way; the state machine remembers at most 1,024 results a session. */
export const MAX_PENDING_COMMANDS = 1_000
/** Linearizable reads of this server that may be under way. */
export const MAX_PENDING_BARRIERS = 4_096
/** A refused request is tried again after this time, a sent one without an answer after `RESEND_MS`. */
const RETRY_MS = 50
const RESEND_MS = 1_500

/** Puts commands into an ordered log, and applies them. The answers come as calls of `StrongClient`. */
export interface LogDriver {
  /** Local reads reflect the log up to here. */
  readonly appliedIndex: number
  /** @param isAwaited false once the caller has its outcome or has given up, after which a driver should drop the command */
  propose(data: Uint8Array, isAwaited?: () => boolean): ProposeResult
  requestRead(): ReadResult
  /** The specific error, if any, that explains why requests are currently refused. */
  refusal?(): Error | undefined
}

interface PendingCommand {
  readonly sequence: number
  readonly command: WireTuple
  /** It was sent at least once, so its outcome may be unknown. */
  sent: boolean
  nextAttemptMs: number
  readonly finish: (settle: { result: Result } | { error: Error }) => void
}

interface PendingBarrier {
  /** Undefined while it has to be asked for (again). */
  requestId: string | undefined
  index: number | undefined
  readonly finish: (error?: Error) => void
}

/**
 * Proposes commands until they have taken effect, exactly once. Each command has a sequence number in this server's
 * session. So the state machine recognises a retry after a lost answer (Raft thesis 6.3).
 */
export class StrongClient {
  /** The reason for a timeout that the owner of this client knows, such as a mesh in which no group was founded. */
  explainTimeout: () => Error | undefined = () => undefined
  private session: number | undefined
  private sessionName: string | undefined
  private openingName: string | undefined
  private nextSequence = 1
  /** A command is removed by its outcome or its timeout. Beyond `MAX_PENDING_COMMANDS`, calls are refused. */
  private readonly commands = new Map<number, PendingCommand>()
  /** Those of `commands` that Raft has forwarded, by the id of that request. */
  private readonly byRequest = new Map<string, number>()
  /** A barrier is removed by its outcome or its timeout. Beyond `MAX_PENDING_BARRIERS`, calls are refused. */
  private readonly barriers = new Set<PendingBarrier>()
  private retryTimer: Timer | undefined
  private driver: LogDriver | undefined
  private stopped = false

  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>,
    private readonly name: string,
  ) {}

  get isBusy(): boolean {
    return this.commands.size > 0 || this.barriers.size > 0
  }

  /** Sends further requests through `driver`. Undefined means that this server is currently not participating. */
  attach(driver: LogDriver | undefined): void {
    this.driver = driver
    this.openingName = undefined
    this.byRequest.clear()
    for (const barrier of this.barriers) barrier.requestId = undefined
    this.sessionLost()
  }

  /** Fails all pending requests, so that none is retried against the group that prevailed. */
  groupEnded(): void {
    for (const pending of [...this.commands.values()]) {
      const error = pending.sent ? new OutcomeUnknownError('the Raft group has ended') : groupHasEnded()
      pending.finish({ error })
    }
    for (const barrier of [...this.barriers]) barrier.finish(groupHasEnded())
  }

  stop(): void {
    this.stopped = true
    this.retryTimer?.cancel()
    for (const command of [...this.commands.values()]) {
      command.finish({
        error: command.sent
          ? new OutcomeUnknownError('the node stopped before the outcome was known')
          : new NotRunningError('the node stopped'),
      })
    }
    for (const barrier of [...this.barriers]) barrier.finish(new NotRunningError('the node stopped'))
  }

  /** @throws the errors that `StrongKeys` lists, InvalidArgumentError for a command beyond the limits */
  run(command: Command, options: StrongOptions = {}): Promise<Result> {
    const refusal = this.refusalToStart(options, this.commands.size, MAX_PENDING_COMMANDS)
    if (refusal) return Promise.reject(refusal)
    const checked = checkedCommand(command)
    const sequence = this.nextSequence++
    return new Promise((resolve, reject) => {
      const pending: PendingCommand = {
        sequence,
        command: checked,
        sent: false,
        nextAttemptMs: 0,
        finish: (settle) => {
          if (!this.commands.delete(sequence)) return
          disarm()
          if ('result' in settle) resolve(settle.result)
          else reject(settle.error)
        },
      }
      const disarm = this.arm(options, (why) => pending.finish({ error: this.commandError(pending, why) }))
      this.commands.set(sequence, pending)
      this.attempt(pending)
    })
  }

  /** Resolves when local reads reflect everything that was done before this call. */
  barrier(options: StrongOptions = {}): Promise<void> {
    const refusal = this.refusalToStart(options, this.barriers.size, MAX_PENDING_BARRIERS)
    if (refusal) return Promise.reject(refusal)
    return new Promise((resolve, reject) => {
      const barrier: PendingBarrier = {
        requestId: undefined,
        index: undefined,
        finish: (error) => {
          if (!this.barriers.delete(barrier)) return
          disarm()
          if (error) reject(error)
          else resolve()
        },
      }
      const disarm = this.arm(options, (why) => {
        const noQuorum =
          this.driver?.refusal?.() ??
          this.explainTimeout() ??
          new NoQuorumError('no majority of the voters confirmed the read in time')
        barrier.finish(why === 'aborted' ? new AbortedError('the read was aborted') : noQuorum)
      })
      this.barriers.add(barrier)
      this.askBarrier(barrier)
    })
  }

  /** Called for every applied command, whoever proposed it. */
  applied(request: WireTuple | undefined, result: Result): void {
    if (!request) return
    const [session, sequence, , command] = request
    if (
      session === 0 &&
      Array.isArray(command) &&
      result.status === 'session' &&
      command.includes(this.openingName ?? null)
    ) {
      this.sessionName = this.openingName
      this.openingName = undefined
      this.session = result.session
      this.attemptAll()
      return
    }
    if (session !== this.session || typeof sequence !== 'number') return
    const pending = this.commands.get(sequence)
    if (!pending) return
    if (result.status === 'refused' && result.reason === 'session-full') this.later(pending, RETRY_MS)
    else if (result.status === 'refused' && result.reason === 'session-unknown') this.sessionLost()
    else if (result.status === 'refused' && result.reason === 'group-ended')
      pending.finish({ error: groupHasEnded() })
    else pending.finish({ result })
  }

  progressed(appliedIndex: number): void {
    for (const barrier of [...this.barriers]) {
      if (barrier.index !== undefined && barrier.index <= appliedIndex) barrier.finish()
    }
  }

  /**
   * Called when a snapshot has replaced log entries. Results from those entries are recovered by resending the
   * commands.
   */
  restored(nameOfSession: (id: number) => string | undefined): void {
    // In a history that has replaced a lost one, another server may have got this id. Its results would pass for this one's.
    if (this.session !== undefined && nameOfSession(this.session) !== this.sessionName) this.sessionLost()
    // When one of these entries opened a session, this server never learns its id: open another one.
    this.openingName = undefined
    for (const command of this.commands.values()) command.nextAttemptMs = 0
    this.retrySoon()
  }

  proposalOutcome(outcome: ProposalOutcome): void {
    const sequence = this.byRequest.get(outcome.requestId)
    this.byRequest.delete(outcome.requestId)
    if (sequence === undefined) return
    if (sequence === 0 && outcome.status !== 'accepted') this.openingName = undefined
    const pending = this.commands.get(sequence)
    if (outcome.status === 'accepted') {
      if (pending) this.later(pending, RESEND_MS)
    } else if (pending) this.later(pending, RETRY_MS)
    else this.retrySoon()
  }

  readOutcome(outcome: ReadOutcome): void {
    for (const barrier of this.barriers) {
      if (barrier.requestId !== outcome.requestId) continue
      barrier.requestId = undefined
      if (outcome.status === 'confirmed') barrier.index = outcome.index
      else this.retrySoon()
      break
    }
    if (this.driver) this.progressed(this.driver.appliedIndex)
  }

  leaderChanged(): void {
    for (const command of this.commands.values()) command.nextAttemptMs = 0
    this.openingName = undefined
    this.retrySoon()
  }

  private attempt(pending: PendingCommand): void {
    if (this.session === undefined) {
      this.openSession()
      this.later(pending, RETRY_MS)
      return
    }
    const { sequence, command } = pending
    const oldestPending = this.commands.keys().next().value ?? sequence
    const proposed = this.propose([this.session, sequence, oldestPending, command], sequence)
    if (proposed) pending.sent = true
    this.later(pending, proposed ? RESEND_MS : RETRY_MS)
  }

  private openSession(): void {
    if (this.openingName !== undefined || !this.driver) return
    const unique = Buffer.from(this.environment.random.bytes(8)).toString('hex')
    const name = `${this.name.slice(0, 140)}#${unique}`
    const request = withoutSession({ kind: 'open-session', name })
    if (this.propose(requestToTuple(request), 0)) this.openingName = name
  }

  /** Returns whether the proposal is on its way. */
  private propose(tuple: WireTuple, sequence: number): boolean {
    const isAwaited = () => sequence === 0 || this.commands.has(sequence)
    const result = this.driver?.propose(encodeMessage(tuple), isAwaited)
    if (!result || result.status === 'refused') return false
    if (result.status === 'forwarded') this.byRequest.set(result.requestId, sequence)
    return true
  }

  private askBarrier(barrier: PendingBarrier): void {
    const result = this.driver?.requestRead()
    if (result?.status === 'pending') barrier.requestId = result.requestId
    else this.retrySoon()
  }

  /**
   * Called when the group has dropped this session, after which the outcome of commands sent in it cannot be
   * determined.
   */
  private sessionLost(): void {
    this.session = undefined
    for (const pending of [...this.commands.values()]) {
      if (pending.sent)
        pending.finish({ error: new OutcomeUnknownError('the session was dropped by the group') })
    }
    this.retrySoon()
  }

  private later(pending: PendingCommand, delayMs: number): void {
    pending.nextAttemptMs = this.environment.clock.monotonicMs() + delayMs
    this.retrySoon()
  }

  private retrySoon(): void {
    if (this.stopped || this.retryTimer) return
    this.retryTimer = this.environment.scheduler.after(RETRY_MS, () => {
      this.retryTimer = undefined
      this.attemptAll()
    })
  }

  private attemptAll(): void {
    if (this.stopped) return
    const nowMs = this.environment.clock.monotonicMs()
    for (const pending of [...this.commands.values()]) {
      if (pending.nextAttemptMs <= nowMs || (this.session !== undefined && !pending.sent))
        this.attempt(pending)
    }
    for (const barrier of this.barriers) {
      if (barrier.requestId === undefined && barrier.index === undefined) this.askBarrier(barrier)
    }
    if (this.isBusy) this.retrySoon()
  }

  private refusalToStart(options: StrongOptions, pending: number, limit: number): Error | undefined {
    if (this.stopped) return new NotRunningError('the node has stopped')
    if (options.signal?.aborted) return new AbortedError('aborted before it began')
    return pending >= limit
      ? new OverloadedError(`${limit} strong operations of this server are under way`)
      : undefined
  }

  private commandError({ sent }: PendingCommand, why: 'timeout' | 'aborted'): Error {
    if (why === 'aborted') return new AbortedError('the operation was aborted; it may have happened')
    if (sent) return new OutcomeUnknownError('sent, but no outcome came back in time')
    return (
      this.driver?.refusal?.() ??
      this.explainTimeout() ??
      new NoQuorumError('no leader or no majority of the voters within the timeout; nothing was done')
    )
  }

  /** Arms the timeout and the abort signal, and returns a function that disarms both. */
  private arm(options: StrongOptions, fire: (why: 'timeout' | 'aborted') => void): () => void {
    const timeoutMs = options.timeoutMs ?? DEFAULT_STRONG_TIMEOUT_MS
    return armLimit(this.environment.scheduler, { timeoutMs, signal: options.signal }, fire)
  }
}

/** The server that has opened the session of this name. */
export function serverOfSession(name: string): string {
  return name.slice(0, name.lastIndexOf('#'))
}

function groupHasEnded(): Error {
  return new NoQuorumError(
    'the Raft group of this server has ended, and it is joining the one that prevailed; nothing was done',
  )
}

/** Converts a result that the command does not normally produce into an error. */
export function unexpected(result: Result): Error {
  const reason = result.status === 'refused' ? result.reason : result.status
  return reason === 'sequence-stale'
    ? new OutcomeUnknownError('the group no longer knows the outcome')
    : new ConflictError(`refused by the state machine: ${reason}`, { cause: reason })
}

export function isStoreFull(error: unknown): boolean {
  return error instanceof ConflictError && error.cause === 'store-full'
}
