import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { InFlight } from './in-flight.js'

const MAX_NAMED = 10

/** The most calls that wait for the end of a hold. The saves and logins of all sessions fit twice. */
const MAX_WAITING = 262_144

/**
 * The gate that every move of a server passes. It keeps moves and snapshots apart: a snapshot waits for the work that has entered,
 * and new work waits for the snapshot. `ServerHold` closes the whole gate for a backup, and each session has a `SessionGate` as its
 * part of it, which the session's own saves close.
 */
export class MoveGate {
  /** The calls of `session.run` that are under way, in all sessions. */
  readonly runs = new InFlight()
  /** The writes since the gate was closed, and the first `MAX_NAMED` of their actors or storages. */
  unheld = { count: 0, names: new Set<string>() }
  private phase: 'open' | 'closing' | 'closed' = 'open'
  private readonly unanswered = new InFlight()
  private jobs = new InFlight()
  /** Each is removed when the gate opens or its signal fires. */
  private readonly waiting = new Set<() => void>()
  private readonly refusals = new WeakSet<object>()

  constructor(
    private readonly clock: Clock,
    private readonly holdsAllWrites: boolean,
  ) {}

  /** Whether a hold has begun. Logins and the asynchronous operations of sessions wait from then on. */
  get isClosing(): boolean {
    return this.phase !== 'open'
  }

  /** Whether the sessions have taken their snapshots, so that nothing may move. */
  get isClosed(): boolean {
    return this.phase === 'closed'
  }

  /** Whether a new `session.run` has to wait. It may be part of a job, which the snapshots would then await in vain. */
  get holdsRuns(): boolean {
    return this.isClosed || (this.isClosing && this.jobs.isIdle)
  }

  /**
   * Whether a new awaited move of a session has to wait. It may be part of another session's `run`, as in a trade between two
   * players, so all of them go on until no such call is left, and no job.
   */
  get holdsAwaitedMoves(): boolean {
    return this.isClosed || (this.holdsRuns && this.runs.isIdle)
  }

  /** Whether the game's jobs have finished, and every caller has heard of its write. */
  get isDrained(): boolean {
    return this.jobs.isIdle && this.unanswered.isIdle
  }

  /** A call has written, and its caller has yet to hear of that and change the game's side. A hold waits until it is disposed of. */
  enter(): Disposable {
    return this.unanswered.enter()
  }

  /** Returns the count of the game's jobs for this hold, so that a job which outlasts it cannot delay the next one. */
  beginClosing(): InFlight {
    this.phase = 'closing'
    this.unheld = { count: 0, names: new Set() }
    this.jobs = new InFlight()
    return this.jobs
  }

  close(): void {
    this.phase = 'closed'
  }

  open(): void {
    this.phase = 'open'
    for (const resume of [...this.waiting]) resume()
  }

  /** Resolves with the time that it has waited, when the hold ends or the signal fires. @throws OverloadedError */
  whenOpen(signal?: AbortSignal): Promise<number> {
    if (!this.isClosing || signal?.aborted) return Promise.resolve(0)
    if (this.waiting.size >= MAX_WAITING)
      return Promise.reject(new OverloadedError(`${MAX_WAITING} calls already wait for a backup; try again`))
    const sinceMs = this.clock.monotonicMs()
    return new Promise((resolve) => {
      const resume = () => {
        this.waiting.delete(resume)
        unlisten()
        resolve(this.clock.monotonicMs() - sinceMs)
      }
      this.waiting.add(resume)
      const unlisten = onAbort(signal, resume)
    })
  }

  /** @throws OverloadedError while the gate is closed */
  requireOpen(): void {
    if (!this.isClosed) return
    const refusal = new OverloadedError(
      'nothing has moved, because a backup holds all moves; try again shortly',
    )
    this.refusals.add(refusal)
    throw refusal
  }

  /** For a call outside sessions that cannot wait. Programs do not expect it to fail, so a server has to opt in. */
  admitSynchronous(): void {
    if (this.holdsAllWrites) this.requireOpen()
  }

  wrote(storage: string, by: string | undefined): void {
    if (!this.isClosed) return
    this.unheld.count += 1
    if (this.unheld.names.size < MAX_NAMED) this.unheld.names.add(by ? `${storage} by ${by}` : storage)
  }

  /**
   * Makes an attempt, at once unless the gate is closed. The attempt calls `requireOpen` just before it writes, and is made
   * again if a hold has begun while it waited for rights.
   * @throws AbortedError, OverloadedError, and what the attempt throws
   */
  async whileOpen<Result>(
    signal: AbortSignal | undefined,
    attempt: () => Result | Promise<Result>,
  ): Promise<Result> {
    for (;;) {
      while (this.isClosed) {
        await this.whenOpen(signal)
        if (signal?.aborted) throw new AbortedError('the signal fired during a backup; nothing has moved')
      }
      try {
        return await attempt()
      } catch (error) {
        if (!this.refusals.has(error as object)) throw error
      }
    }
  }
}
