import { InvalidArgumentError, SaveCallbackError, ScopeClosedError } from '../../base/model/errors.js'
import { contentHash } from '../../base/util/content-hash.js'
import { pause } from '../../base/util/deadline.js'
import { isThenable } from '../../base/util/host-callback.js'
import { strictJson } from '../../base/util/strict-json.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import { beginMark } from '../checkpoints/marking.js'
import { GameCallbacks } from './game-callbacks.js'
import { OperationGate } from './operation-gate.js'
import { unwrapState, wrapState } from './save-envelope.js'
import type { ClaimedSave } from './save-loader.js'
import { makeSaveMark, type SaveMark, SESSION_ID_BYTES } from './save-mark.js'
import type { CheckedSaveOptions, SaveApplyContext } from './save-options.js'
import type { HeldScope } from './save-owner.js'
import type { SaveParts } from './save-parts.js'
import { type CapturedSave, SaveWriter, type WritingSession } from './save-writer.js'
import { SessionInventory } from './session-inventory.js'

/** The pause before a session that is ending tries its store again. */
const RETRY_MS = 500

/** What a session learns from the registry of sessions, and reports to it. */
export interface SessionEvents {
  /** Fires when the node has stopped. */
  readonly stopped: AbortSignal
  /** The session has ended and none of its writes can take effect any more. */
  ended(): void
  /** Another session has overwritten the save, so no save contains the operations since `lastSaved`. */
  overwritten(lastSaved: SaveMark): void
}

interface Capture extends CapturedSave {
  /** The state as JSON, in a session with an inventory. */
  readonly json: string | undefined
  readonly durable: () => Promise<void>
}

/** The life of one session: it loads the state, serialises the saves, and fences the scope at the end. */
export class SessionDriver implements HeldScope, WritingSession {
  readonly id: string
  readonly scope: CheckpointScope
  readonly game: GameCallbacks
  readonly inventory: SessionInventory | undefined
  private phase: 'opening' | 'open' | 'closing' | 'ended' = 'opening'
  private readonly ending = new AbortController()
  private readonly gate: OperationGate
  private readonly writer: SaveWriter
  /** The JSON of the last save that was written, which lets an autosave see that nothing has changed. */
  private savedJson: string | undefined
  /** Settles, and never rejects, when all saves requested so far are over. */
  private tail: Promise<unknown> = Promise.resolve()
  /** A save that has not taken its snapshot yet, so that further callers can share it. */
  private queued: Promise<void> | undefined
  private closing: Promise<void> | undefined
  /** Gives the capture that `close` has made at once, or throws what prevented it. */
  private last: (() => Capture) | undefined
  /** The game's state and the content of its inventory at the previous capture. */
  private previous: { readonly state: string; readonly contents: string } | undefined

  constructor(
    private readonly parts: SaveParts,
    readonly key: string,
    private readonly options: CheckedSaveOptions,
    private readonly events: SessionEvents,
  ) {
    const { random, scheduler } = parts.host.environment
    this.id = Buffer.from(random.bytes(SESSION_ID_BYTES)).toString('hex')
    this.scope = Object.freeze(scopeOfKey(key))
    this.gate = new OperationGate(scheduler)
    this.game = new GameCallbacks(scheduler, key, options, events.stopped)
    this.writer = new SaveWriter(parts, this, this.game, options)
    this.inventory = options.inventory && new SessionInventory(parts, key, options.inventory, this.signal)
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

  get isInsideRun(): boolean {
    return !this.gate.isIdle
  }

  /** The error that explains why the scope is held, if a stalled write is the reason. */
  get stalledError(): Error | undefined {
    return this.writer.isStalled ? this.writer.stalledError() : undefined
  }

  get holdsBecause(): string {
    return this.stalledError?.message ?? 'it is writing the last save of its session'
  }

  /** Hands a claimed save to the game, and corrects it. */
  async apply({ corrections, mark, state: stored }: ClaimedSave): Promise<void> {
    const { game, inventory, key, options } = this
    const { debts, state } = unwrapState(stored, key)
    if (debts.length > 0 && !inventory)
      throw new InvalidArgumentError(`saves.open: the save of ${key} has debts, so it needs an inventory`)
    this.writer.loaded = mark
    const give: SaveApplyContext['give'] = (item, amount, by) => {
      if (!inventory || !this.isOpening)
        throw new InvalidArgumentError('give() works only during apply(), in a session with an inventory')
      inventory.give(item, amount, by)
    }
    await game.call('apply', (context) => options.apply(state, { ...context, give }))
    for (const debt of debts) inventory?.owe(debt)
    if (!options.correct) for (const correction of corrections) inventory?.owe(correction)
    else if (corrections.length > 0)
      await game.call('correct', (context) => options.correct?.(corrections, context))
  }

  /** Writes the first save. The scope stays fenced until the stored save names this server as its owner. */
  async start(): Promise<void> {
    await this.write()
    this.signal.throwIfAborted()
    this.parts.log.fence.lift(this.key)
    this.phase = 'open'
    if (this.options.autosaveMs !== undefined) void this.autosave(this.options.autosaveMs)
  }

  async run<Result>(operation: (scope: CheckpointScope) => Result | Promise<Result>): Promise<Result> {
    if (typeof operation !== 'function') throw new InvalidArgumentError('session.run: a function expected')
    this.signal.throwIfAborted()
    return this.gate.run(() => {
      this.signal.throwIfAborted()
      return operation(this.scope)
    })
  }

  /** Takes the items of compensated withdrawals back from the inventory, unless the game makes its own corrections. */
  collectCompensations(): void {
    const { inventory, key, options, parts } = this
    if (inventory && !options.correct && parts.log.fence.isOpen(key)) inventory.collectCompensations()
  }

  save(): Promise<void> {
    if (this.signal.aborted) return Promise.reject(this.signal.reason)
    if (this.queued) return this.queued
    const saving = this.enqueue(() =>
      this.write().finally(() => {
        if (this.queued === saving) this.queued = undefined
      }),
    )
    this.queued = saving
    return saving
  }

  close(closed: Error = this.closedError('it was closed')): Promise<void> {
    if (this.closing) return this.closing
    if (this.phase === 'ended') return Promise.reject(this.signal.reason)
    this.phase = 'closing'
    this.closing = new Promise((resolve, reject) => {
      this.enqueue(() => this.writeLast(reject).finally(() => this.end(closed))).then(resolve, reject)
    })
    if (this.inventory?.isMoving === false && this.gate.isIdle) this.captureLast()
    this.ending.abort(closed)
    return this.closing
  }

  /** A game reacts to the end of a session by discarding the player, which a later snapshot would save as empty. */
  private captureLast(): void {
    try {
      const save = this.capture(true)
      this.last = () => save
    } catch (error) {
      this.last = () => {
        throw error
      }
    }
  }

  surrender(server: string): void {
    if (this.isOpen) void this.closeUnattended(this.closedError(`${server} is opening the same save`))
  }

  /** Closes the session when the game has not asked for that, and so would not learn of a failure. */
  async closeUnattended(reason: Error): Promise<void> {
    await this.close(reason).catch((error: unknown) => this.alert('the last save', error))
  }

  /** Ends the session without a further save. */
  end(reason: unknown): void {
    if (this.phase === 'ended') return
    this.phase = 'ended'
    this.parts.log.fence.close(this.key, this.scope)
    void this.releaseScope()
    this.ending.abort(reason)
  }

  overwrittenBy(owner: string): Error {
    const error = this.closedError(`${owner} has overwritten the save`)
    this.end(error)
    if (this.writer.saved) this.events.overwritten(this.writer.saved)
    return error
  }

  /** Lets other sessions have the scope, at once unless a callback may still replace the save or the live state. */
  private async releaseScope(): Promise<void> {
    const { stopped } = this.events
    while ((this.writer.mayLand || this.game.isApplying) && !stopped.aborted) {
      await pause(this.parts.host.environment.scheduler, RETRY_MS, stopped)
      // The failure that ended the session has been reported, and only the end of the stall matters here.
      await this.writer.resolveDoubt().catch(() => undefined)
    }
    this.events.ended()
  }

  private async autosave(intervalMs: number): Promise<void> {
    let isFailing = false
    for (;;) {
      await pause(this.parts.host.environment.scheduler, intervalMs, this.signal)
      if (this.signal.aborted) return
      try {
        if (!this.isSaved()) await this.save()
        isFailing = false
      } catch (error) {
        if (!isFailing && !this.signal.aborted) this.alert('an autosave', error)
        isFailing = true
      }
    }
  }

  /** Whether the stored save is known to equal the live state. */
  private isSaved(): boolean {
    const { saved } = this.writer
    if (this.savedJson === undefined || !saved || this.isInsideRun) return false
    return this.parts.log.isUnchangedSince(saved.checkpoint) && this.snapshot().json === this.savedJson
  }

  private enqueue(task: () => Promise<void>): Promise<void> {
    const done = this.tail.then(task)
    this.tail = done.catch(() => undefined)
    return done
  }

  private async write(): Promise<void> {
    // A scope keeps only so many marks. New ones must not push out that of a save which may be the stored one.
    if (this.writer.isInDoubt) await this.writer.resolveDoubt()
    const save = await this.captureDurably(false)
    this.savedJson = undefined
    await this.writer.write(save)
    this.savedJson = save.json
  }

  /**
   * A last save has no successor that would make up for it, so it outlasts a store that is away for a moment,
   * and any stalled write. `giveUp` releases the caller of `close` from waiting for the latter.
   */
  private async writeLast(giveUp: (error: unknown) => void): Promise<void> {
    const { clock, scheduler } = this.parts.host.environment
    const save = await this.captureDurably(true)
    let retriesUntilMs: number | undefined
    for (;;) {
      const wasStalled = this.writer.isStalled
      const beganMs = clock.monotonicMs()
      try {
        return await this.writer.write(save)
      } catch (error) {
        if (wasStalled || this.writer.isStalled) giveUp(this.stalledError ?? error)
        else {
          retriesUntilMs ??= beganMs + this.options.callbackTimeoutMs
          const mayPass = error instanceof SaveCallbackError || this.writer.mayLand
          if (!mayPass || beganMs >= retriesUntilMs) throw error
        }
      }
      this.requireNotEnded()
      await pause(scheduler, RETRY_MS, this.events.stopped)
    }
  }

  private async captureDurably(isLast: boolean): Promise<Capture> {
    const save = await this.gate.whenIdle(() => this.last?.() ?? this.capture(isLast), this.options.timeoutMs)
    // After a power cut the storages must not be older than the save.
    await save.durable()
    this.requireNotEnded()
    return save
  }

  /** Takes the snapshot and its mark in one synchronous step, so that no operation can fall between them. */
  private capture(isLast: boolean): Capture {
    const { log, serverId, unfinishedWithdrawals } = this.parts
    this.requireNotEnded()
    this.queued = undefined
    this.collectCompensations()
    this.inventory?.settle()
    const { json, state } = this.snapshot()
    if (this.inventory) this.requireInventoryIn(state, this.inventory)
    if (isLast) log.fence.close(this.key, this.scope)
    // A provisional withdrawal may still be compensated, and then the next server has to hear of it.
    const isSettled = unfinishedWithdrawals(this.key).length === 0
    // Every save asks about the freed ids, so that the answer is up to date for the last one.
    const isClean = this.parts.freedIds.areKnownEverywhere(this.key) && isSettled && isLast
    const { durable, facts } = beginMark(this.parts, this.key, 'managed')
    const mark = makeSaveMark({ owner: serverId, session: this.id, isClean, checkpoint: facts })
    return { state: json === undefined ? state : JSON.parse(json), json, mark, durable }
  }

  /** With an inventory the state is serialised at once, so that a game which returns its live objects is safe too. */
  private snapshot(): Pick<Capture, 'state' | 'json'> {
    const state = this.options.snapshot()
    if (state === undefined || isThenable(state))
      throw new InvalidArgumentError('saves.open: snapshot() must return the state synchronously')
    return { state, json: this.inventory && strictJson(wrapState(state, this.inventory.debts())) }
  }

  /** Saving a state that ignores the inventory would make the storages' side of its moves final, and double or lose them. */
  private requireInventoryIn(state: unknown, inventory: SessionInventory): void {
    const now = { state: contentHash(JSON.stringify(state)), contents: inventory.fingerprint() }
    if (now.state === this.previous?.state && now.contents !== this.previous.contents)
      throw new InvalidArgumentError(
        `not saved, because the inventory of ${this.key} has changed and snapshot() has not; it must return the same items that the inventory holds`,
      )
    this.previous = now
  }

  private alert(what: string, error: unknown): void {
    this.parts.alert({ scope: this.key, error }, `${what} of ${this.key} failed: ${String(error)}`)
  }

  private requireNotEnded(): void {
    if (this.phase === 'ended') throw this.signal.reason
  }

  private closedError(why: string): ScopeClosedError {
    return new ScopeClosedError(`the save session of ${this.key} has ended: ${why}`)
  }
}
