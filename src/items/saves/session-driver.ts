import { InvalidArgumentError, ScopeClosedError, SiloMeshError } from '../../base/model/errors.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import { beginMark, commitMark } from '../checkpoints/marking.js'
import { OperationGate } from './operation-gate.js'
import { makeSaveMark, parseSaveMark, type SaveMark, SESSION_ID_BYTES } from './save-mark.js'
import type { CheckedSaveOptions } from './save-options.js'
import type { HeldScope } from './save-owner.js'
import type { SaveParts } from './save-parts.js'

/** What a session reports to the registry of sessions. */
export interface SessionEvents {
  /** The session has ended and none of its writes is in flight. */
  ended(): void
  /** Another session has overwritten the save, so no save contains the operations since `lastSaved`. */
  overwritten(lastSaved: SaveMark): void
}

/** The life of one session: it serialises the saves, fences the scope at the end, and notices a competing writer. */
export class SessionDriver<State> implements HeldScope {
  readonly id: string
  readonly scope: CheckpointScope
  private phase: 'opening' | 'open' | 'closing' | 'ended' = 'opening'
  private readonly ending = new AbortController()
  private readonly gate: OperationGate
  private loaded: SaveMark | undefined
  /** The latest mark of this session that is known to be stored. */
  private saved: SaveMark | undefined
  /** Settles, and never rejects, when all saves requested so far are over. */
  private tail: Promise<unknown> = Promise.resolve()
  /** A save that has not taken its snapshot yet, so that further callers can share it. */
  private queued: Promise<void> | undefined
  private closing: Promise<void> | undefined

  constructor(
    private readonly parts: SaveParts,
    private readonly key: string,
    private readonly options: CheckedSaveOptions<State>,
    private readonly events: SessionEvents,
  ) {
    const { random, scheduler } = parts.host.environment
    this.id = Buffer.from(random.bytes(SESSION_ID_BYTES)).toString('hex')
    this.scope = Object.freeze(scopeOfKey(key))
    this.gate = new OperationGate(scheduler)
  }

  get signal(): AbortSignal {
    return this.ending.signal
  }

  get isOpen(): boolean {
    return this.phase === 'open'
  }

  get isOpening(): boolean {
    return this.phase === 'opening'
  }

  /** Writes the first save. The scope stays fenced until the stored save names this server as its owner. */
  async start(loaded: SaveMark | undefined): Promise<void> {
    this.loaded = loaded
    await this.write(false)
    this.signal.throwIfAborted()
    this.parts.log.fence.lift(this.key)
    this.phase = 'open'
  }

  async run<Result>(operation: (scope: CheckpointScope) => Result | Promise<Result>): Promise<Result> {
    if (typeof operation !== 'function') throw new InvalidArgumentError('session.run: a function expected')
    this.signal.throwIfAborted()
    return this.gate.run(() => {
      this.signal.throwIfAborted()
      return operation(this.scope)
    })
  }

  save(): Promise<void> {
    if (this.signal.aborted) return Promise.reject(this.signal.reason)
    if (this.queued) return this.queued
    const saving = this.enqueue(() =>
      this.write(false).finally(() => {
        if (this.queued === saving) this.queued = undefined
      }),
    )
    this.queued = saving
    return saving
  }

  close(why = 'it was closed'): Promise<void> {
    if (this.closing) return this.closing
    if (this.phase === 'ended') return Promise.reject(this.signal.reason)
    this.phase = 'closing'
    this.closing = this.enqueue(() => this.write(true).finally(() => this.end(this.closedError(why))))
    this.ending.abort(this.closedError(why))
    return this.closing
  }

  surrender(server: string): void {
    if (!this.isOpen) return
    this.close(`${server} is opening the same save`).catch((error: unknown) =>
      this.parts.logger.warn({ scope: this.key, error }, 'the last save of a session failed'),
    )
  }

  /** Ends the session without a further save. */
  end(reason: unknown): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.parts.log.fence.close(this.key, this.scope)
    this.events.ended()
    this.ending.abort(reason)
  }

  private enqueue(task: () => Promise<void>): Promise<void> {
    const done = this.tail.then(task)
    this.tail = done.catch(() => undefined)
    return done
  }

  private async write(isLast: boolean): Promise<void> {
    const { durable, mark, state } = await this.gate.whenIdle(
      () => this.capture(isLast),
      this.options.timeoutMs,
    )
    // After a power cut the storages must not be older than the save.
    await durable()
    const replaces = await this.checkStored()
    this.requireNotEnded()
    await this.options.write({ state, mark: mark.text }, { replaces })
    this.confirm(mark)
  }

  /** Takes the snapshot and its mark in one synchronous step, so that no operation can fall between them. */
  private capture(isLast: boolean) {
    const { log, serverId, unfinishedWithdrawals } = this.parts
    this.requireNotEnded()
    this.queued = undefined
    const state = this.options.snapshot()
    if (state === undefined || typeof (state as { then?: unknown } | null)?.then === 'function')
      throw new InvalidArgumentError('saves.open: snapshot() must return the state synchronously')
    if (isLast) log.fence.close(this.key, this.scope)
    // A provisional withdrawal may still be compensated, and then the next server has to hear of it.
    const isClean = isLast && unfinishedWithdrawals(this.key).length === 0
    const { durable, facts } = beginMark(this.parts, this.key, 'managed')
    const mark = makeSaveMark({ owner: serverId, session: this.id, isClean, checkpoint: facts })
    return { state, mark, durable }
  }

  /**
   * Returns the stored mark that the next write replaces. A save that has become unreadable is simply replaced, because
   * the live state is authoritative while the session lasts.
   * @throws ScopeClosedError if another session has written the save
   */
  private async checkStored(): Promise<string | null> {
    let text: string | null
    try {
      text = (await this.options.read())?.mark ?? null
    } catch (error) {
      this.parts.logger.warn(
        { scope: this.key, error },
        'the stored save cannot be read and will be replaced',
      )
      return (this.saved ?? this.loaded)?.text ?? null
    }
    const stored = parseSaveMark(text)
    // A write that reported a failure may have succeeded all the same.
    if (stored?.session === this.id) this.confirm(stored)
    else if (stored && stored.text !== this.loaded?.text) {
      const error = this.closedError(`${stored.owner} has overwritten the save`)
      this.end(error)
      if (this.saved) this.events.overwritten(this.saved)
      throw error
    }
    return text
  }

  private confirm(mark: SaveMark): void {
    if (this.saved?.text === mark.text) return
    this.saved = mark
    try {
      commitMark(this.parts, mark.checkpoint)
    } catch (error) {
      // The save is stored either way. A commit only frees earlier operations, and the next one makes up for it.
      if (!(error instanceof SiloMeshError)) throw error
      this.parts.logger.warn({ scope: this.key, error }, 'the mark of a stored save could not be committed')
    }
  }

  private requireNotEnded(): void {
    if (this.phase === 'ended') throw this.signal.reason
  }

  private closedError(why: string): ScopeClosedError {
    return new ScopeClosedError(`the save session of ${this.key} has ended: ${why}`)
  }
}
