import type { WireTuple } from '../../base/codec/wire-value.js'
import { NotRunningError, OverloadedError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import { HandoverChannel } from './handover-channel.js'
import { requireNotAborted, SaveLoader } from './save-loader.js'
import type { SaveMark } from './save-mark.js'
import { type CheckedSaveOptions, checkSaveOptions, type SaveOptions } from './save-options.js'
import { type HeldScope, SaveOwner } from './save-owner.js'
import type { SaveParts } from './save-parts.js'
import { SaveSession } from './save-session.js'
import { SessionDriver } from './session-driver.js'

/** The most sessions on one server. It is well below the number of scopes that the undo log retains. */
export const MAX_SESSIONS = 16_384
/** The interval at which `open` polls for the end of an earlier session of the same scope. */
const POLL_MS = 10

type Session = HeldScope & Pick<SessionDriver<unknown>, 'isOpen' | 'isOpening' | 'save' | 'close' | 'end'>

/**
 * `node.saves`: keeps the saves of players and worlds consistent with the storages, across crashes and across servers.
 * See docs/guide/saves.md.
 */
export class Saves {
  readonly #parts: SaveParts
  readonly #sessions = new Map<string, Session>()
  readonly #owner: SaveOwner
  readonly #channel: HandoverChannel

  /** @internal */
  constructor(parts: SaveParts) {
    this.#parts = parts
    this.#owner = new SaveOwner(parts, (scope) => this.#sessions.get(scope))
    this.#channel = new HandoverChannel(parts, this.#owner)
  }

  /**
   * Loads a player or world on this server. It reads the stored save and, unless that was closed cleanly, has the server
   * that wrote it end its session and undo the operations since. It then calls `apply` and `correct`, and writes a first
   * save that names this server. An earlier session of the scope, on this server or another, is closed.
   *
   * If the promise rejects, the game must not let anybody play with the state, even if `apply` has been called.
   * @throws SaveOwnerUnavailableError: try again later.
   * @throws SaveOwnerRetiredError, SaveUnverifiableError: the save can only be opened with `accept`.
   * @throws SaveDamagedError, InvalidArgumentError: nothing has changed.
   * @throws what a callback throws, ScopeClosedError if another server opened the save at the same time, AbortedError,
   * NotRunningError, DiskFullError, JournalFailedError, OverloadedError: the stored save stays valid.
   */
  async open<State>(scope: CheckpointScope, options: SaveOptions<State>): Promise<SaveSession> {
    const key = scopeKey(scope)
    const checked = checkSaveOptions(options)
    const { host, serverId } = this.#parts
    const { clock, scheduler } = host.environment
    const untilMs = clock.monotonicMs() + checked.timeoutMs
    for (;;) {
      requireNotAborted(checked.signal, key)
      host.requireWritable()
      if (!this.#sessions.has(key) && !this.#owner.isReconciling(key))
        return this.#open(key, checked, untilMs)
      this.#sessions.get(key)?.surrender(serverId)
      if (clock.monotonicMs() >= untilMs)
        throw new OverloadedError(`an earlier session of ${key} on this server has not ended yet; try again`)
      await pause(scheduler, POLL_MS, checked.signal)
    }
  }

  /**
   * Closes every open session. Call it before `node.stop()`, which ends sessions without saving, as a crash would.
   * @throws the first error of a `SaveSession.close()`, after all of them have settled
   */
  async closeAll(): Promise<void> {
    const closing = [...this.#sessions.values()].flatMap((session) =>
      session.isOpening ? [] : [session.close()],
    )
    for (const result of await Promise.allSettled(closing))
      if (result.status === 'rejected') throw result.reason
  }

  /** @internal Handles a handover message from another server. @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    this.#channel.receive(server, type, tuple)
  }

  /** @internal A new incarnation has dropped the marks of earlier runs, which an open session may have loaded. */
  marksLost(): void {
    for (const [scope, session] of this.#sessions) {
      if (!session.isOpen) continue
      session.save().catch((error: unknown) => this.#parts.logger.warn({ scope, error }, 'a save failed'))
    }
  }

  /** @internal */
  stopped(): void {
    for (const session of [...this.#sessions.values()])
      session.end(new NotRunningError('the node has stopped'))
  }

  async #open<State>(key: string, options: CheckedSaveOptions<State>, untilMs: number): Promise<SaveSession> {
    if (this.#sessions.size >= MAX_SESSIONS)
      throw new OverloadedError(
        `${MAX_SESSIONS} save sessions are open; close those of players who have left`,
      )
    const driver = new SessionDriver(this.#parts, key, options, {
      ended: () => this.#sessions.delete(key),
      overwritten: (mark) => this.#abandon(mark),
    })
    this.#sessions.set(key, driver)
    try {
      const { corrections, mark, state } = await new SaveLoader(
        this.#parts,
        this.#channel,
        key,
        options,
        untilMs,
      ).load()
      await options.apply(state)
      if (corrections.length > 0) await options.correct(corrections)
      requireNotAborted(options.signal, key)
      await driver.start(mark)
      if (mark && !mark.isClean) await this.#channel.ask({ step: 'release', mark, offset: 0 })
    } catch (error) {
      driver.end(error)
      throw error
    }
    // The stored save now names this server. A clean close spares the next server from asking it.
    if (options.signal?.aborted) await driver.close()
    requireNotAborted(options.signal, key)
    return new SaveSession(driver)
  }

  /** Undoes the operations of a session whose save another server has overwritten, since nobody will ask for that. */
  #abandon(mark: SaveMark): void {
    const { logger, serverId } = this.#parts
    const answer = this.#owner.answer({ step: 'reconcile', mark, offset: 0 }, serverId)
    const fields = { scope: mark.checkpoint.scope, ...(answer.status !== 'done' && { here: answer.detail }) }
    logger.error(fields, 'two servers had one save open at once; items may be doubled or lost')
  }
}
