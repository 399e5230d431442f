import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import type { SessionDriver } from './session-driver.js'

/** A player or world that is loaded on this server. `node.saves.open()` creates it. */
export class SaveSession implements AsyncDisposable {
  /** Pass this as `scope` to every operation that moves items between a storage and the saved state. */
  readonly scope: CheckpointScope
  /**
   * Fires when the session begins to end: it was closed, the same save is being opened elsewhere, or the node stopped.
   * Its reason says which. The game must then stop changing the state, for example by disconnecting the player.
   */
  readonly signal: AbortSignal
  readonly #driver: Pick<SessionDriver<unknown>, 'run' | 'save' | 'close'>

  /** @internal */
  constructor(driver: Pick<SessionDriver<unknown>, 'scope' | 'signal' | 'run' | 'save' | 'close'>) {
    this.scope = driver.scope
    this.signal = driver.signal
    this.#driver = driver
  }

  /**
   * Runs an asynchronous operation together with its effect on the game, such as awaiting a withdrawal and then filling
   * the inventory. No snapshot is taken while it is in flight, so a save contains both halves or neither. The operation
   * must not wait for `save`, `close` or another `run` of this session. Synchronous operations do not need this method.
   * @throws what the operation throws; ScopeClosedError, NotRunningError or OverloadedError without having called it
   */
  run<Result>(operation: (scope: CheckpointScope) => Result | Promise<Result>): Promise<Result> {
    return this.#driver.run(operation)
  }

  /**
   * Saves the state, and resolves when a snapshot taken after this call is stored. Saves run one at a time, and calls
   * that arrive while one is waiting share it. After a failure the session stays open and the stored save stays valid.
   * @throws what `snapshot` or `write` throws, ScopeClosedError, NotRunningError, DiskFullError, JournalFailedError,
   * OverloadedError
   */
  save(): Promise<void> {
    return this.#driver.save()
  }

  /**
   * Waits for operations in flight, fences the scope and writes a last save, which any server can open without asking
   * this one. The session ends even if that write fails; the next `open` then goes back to the stored save. Idempotent.
   * @throws as `save`
   */
  close(): Promise<void> {
    return this.#driver.close()
  }

  /** Closes the session; for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}
