import type { Lock, LockOptions } from '../../base/model/lock.js'
import { normalisedText } from '../../base/util/normalised-text.js'
import type { NodeCore } from '../node-core.js'

/** `node.locks`: mesh-wide locks with a lease and a fencing token. Strongly consistent. */
export class LockGroup {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Runs `operation` while this server holds the mesh-wide lock `key`. The lock has a lease: its signal aborts when the
   * lease is lost. The guarded resource can refuse a late holder by `fencingToken`. The call resolves only if the lock was
   * held until its release, so that every later holder sees what the operation wrote.
   * @throws LockTimeoutError, LockLostError, LockReentryError, NoQuorumError, AbortedError, InvalidArgumentError; and what the
   * operation throws
   */
  executeAtomic<Value>(
    key: string,
    operation: (lock: Lock) => Promise<Value> | Value,
    options: LockOptions = {},
  ): Promise<Value> {
    return this.#core.registry.locks.executeAtomic(
      typeof key === 'string' ? normalisedText(key, 'NFC') : key,
      operation,
      options,
    )
  }
}
