import { AbortedError, OverloadedError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { MAX_NAMED } from './core/hold-messages.js'

/** The most calls that wait for the end of a hold. The saves and logins of all sessions fit twice. */
const MAX_WAITING = 262_144

/** Where a server's moves, saves and logins wait during the hold of a backup. `ServerHold` closes and opens it. */
export class MoveGate {
  /** Whether a hold has begun. Logins and the asynchronous operations of sessions wait from then on. */
  isClosing = false
  /** Whether the sessions have taken their snapshots, so that nothing may move. */
  isClosed = false
  /** The writes since the gate was closed, and the first `MAX_NAMED` of their actors or storages. */
  unheld = { count: 0, names: new Set<string>() }
  /** The calls that have written, and whose callers have yet to hear of it and change the game's side. */
  unanswered = 0
  /** The calls of `session.run` that are under way. */
  running = 0
  /** The jobs of the game that the present hold waits for. */
  jobs = 0
  /** Each is removed when the gate opens or its signal fires. */
  private readonly waiting = new Set<() => void>()
  private readonly refusals = new WeakSet<object>()

  constructor(
    private readonly clock: Clock,
    private readonly holdsAllWrites: boolean,
  ) {}

  /** Whether a new `session.run` has to wait. It may be part of a job, which the snapshots would then await in vain. */
  get holdsRuns(): boolean {
    return this.isClosed || (this.isClosing && this.jobs === 0)
  }

  beginClosing(): void {
    this.isClosing = true
    this.jobs = 0
    this.unheld = { count: 0, names: new Set() }
  }

  close(): void {
    this.isClosed = true
  }

  open(): void {
    this.isClosing = false
    this.isClosed = false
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
