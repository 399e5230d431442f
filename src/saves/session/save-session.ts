import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import type { Container } from '../../items/containers/container.js'
import type { GuardedContainer } from '../../items/containers/guarded-container.js'
import type { Tally } from '../../items/containers/tally.js'
import type { Amount } from '../../items/storage/amounts.js'
import type { SaveDebt } from '../core/save-envelope.js'
import { SessionStorage, type SessionStorageOptions } from '../inventory/session-storage.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from './session-driver.js'

/** A player or chunk that is loaded on this server. `node.saves.open()` creates it. */
export class SaveSession implements AsyncDisposable {
  /** The `scope` for calls of `node.storage()` whose other side the game moves itself. `storage()` passes it by itself. */
  readonly scope: CheckpointScope
  /**
   * Fires when the session begins to end: it was closed, the same save is being opened elsewhere, or the node stopped.
   * Its reason says which. The game must then stop changing the state, for example by disconnecting the player.
   * Unless the game has closed the session itself, the live inventories are emptied after the last snapshot.
   */
  readonly signal: AbortSignal
  readonly #parts: SaveParts
  readonly #driver: SessionDriver

  /** @internal */
  constructor(parts: SaveParts, driver: SessionDriver) {
    this.scope = driver.scope
    this.signal = driver.signal
    this.#parts = parts
    this.#driver = driver
    driver.beginPlay()
  }

  /**
   * Returns a handle that moves items between the session's inventory and a storage, both sides at once.
   * @throws InvalidArgumentError, WorldNotHostedError
   */
  storage(id: string, options: SessionStorageOptions = {}): SessionStorage {
    return new SessionStorage(this.#parts, this.#driver, this.#driver.inventory, id, options)
  }

  /**
   * The corrections and compensations that the inventory could not take yet, because an item did not fit or was not
   * there. They are part of the save, and the session tries to settle them every second and around each move.
   * In a save with several containers, it takes from the container of the move first, and then from any other, which
   * in a chunk may be another player's chest.
   */
  get debts(): SaveDebt[] {
    return this.#driver.inventory.debts()
  }

  /**
   * The servers from which this save was taken over, and which have yet to reconcile it. Until they have, the storages
   * still reflect the last unsaved moves there, and a correction may follow.
   */
  get awaitedServers(): string[] {
    return this.#driver.inherited.carried.map(({ owner }) => owner)
  }

  /**
   * @internal Wraps one of this session's containers for transfers, and returns it with the name under which its moves
   * are recorded.
   */
  guard(container: Container<Amount>): { by: string; guarded: GuardedContainer } {
    const { inventory } = this.#driver
    const by = inventory.nameOf(container)
    return { by, guarded: inventory.attached(by) }
  }

  /** @internal Returns undefined unless the value is a session of the node with these parts. */
  static driverOf(value: unknown, parts: SaveParts): SessionDriver | undefined {
    const isSession = typeof value === 'object' && value !== null && #driver in value
    return isSession && value.#parts === parts ? value.#driver : undefined
  }

  /** @internal The mark of the save that the session has loaded. */
  get loadedMark(): string | undefined {
    return this.#driver.loadedMark?.text
  }

  /** @internal What each container holds. @throws InvalidArgumentError, ScopeClosedError */
  count(): ReadonlyMap<string | undefined, Tally> {
    this.signal.throwIfAborted()
    return this.#driver.inventory.count()
  }

  /** @internal The containers that get an operator's gift, in order. */
  receiversOfGift(item: string): readonly (string | undefined)[] {
    return this.#driver.inventory.receiversOfGift(item)
  }

  /** @internal Gives and takes items within this turn. Whatever is not possible yet becomes a debt. */
  correct(corrections: readonly SaveDebt[]): void {
    this.#driver.correctLate(corrections)
  }

  /**
   * Runs an asynchronous operation together with its effect on the game, such as awaiting a withdrawal and then filling
   * the inventory. No snapshot is taken while it is in flight, so a save contains both halves or neither. The operation
   * passes the scope that it gets to its awaited calls, and must not wait for `save`, `close` or another `run` of this session. Synchronous operations and `storage()` do not need it.
   * @throws what the operation throws; ScopeClosedError, NotRunningError or OverloadedError without having called it
   */
  run<Result>(operation: (scope: CheckpointScope) => Result | Promise<Result>): Promise<Result> {
    return this.#driver.run(operation)
  }

  /**
   * Saves the state, and resolves when a snapshot taken after this call is stored. Saves run one at a time, and calls
   * that arrive while one is waiting share it. After a failure the session stays open and the stored save stays valid.
   * It also confirms every earlier `together()` of this session, in all the saves of that call.
   * @throws what `snapshot` or `write` throws, SaveCallbackError, SaveWriteStalledError, ScopeClosedError,
   * NotRunningError, DiskFullError, JournalFailedError, OverloadedError, SaveGroupEndedError
   */
  save(): Promise<void> {
    return this.#driver.queue.save()
  }

  /**
   * Takes a snapshot at once, such as just before a death, which the store keeps as an earlier save that routine ones do not push
   * out. It goes to the store with the next save, which follows promptly. A reason of more than 100 characters is cut.
   * `earlier()` lists the copy with `reason: 'play'`, and with the game's text as `keptFor`.
   * @returns false, with a warning in the log, if no copy can be taken now: the session is ending, a `run` is in flight, a method of
   * the inventory is the caller, four copies are waiting for a save, or the node cannot write to its journal
   * @throws InvalidArgumentError if the store has no `keepEarlier`, the reason is empty or the state cannot be saved; what `snapshot` throws
   */
  keepCopy(reason: string): boolean {
    return this.#driver.captures.keepCopy(reason)
  }

  /**
   * Waits for operations in flight, fences the scope and writes a last save, which any server can open without asking
   * this one. With no `run` in flight, the snapshot is taken before this call returns and before `signal`
   * fires, so the game may then discard the state. The session ends even if the write fails; the next `open` then goes back to the stored save. Idempotent.
   * @throws as `save`. After a SaveWriteStalledError the session still writes the last save once the store answers.
   */
  close(): Promise<void> {
    return this.#driver.close()
  }

  /** Closes the session; for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
