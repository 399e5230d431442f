import { requireKnownOptions } from '../../base/model/options.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { NodeCore } from '../node-core.js'

/** Options of `node.state.set()`. */
export interface StateOptions {
  /** The time in milliseconds after which the value reads as absent everywhere. By default it never expires. */
  readonly timeToLiveMs?: number
}

/** `node.state`: small values under a key that every server may set. The last writer wins. */
export class StateGroup {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Sets a value of at most 64 KiB, or removes it if `value` is undefined. The write takes effect locally at once
   * and is journalled.
   * @throws InvalidArgumentError, and as `Storage.deposit` when the node refuses writes
   */
  set(key: string, value: Uint8Array | undefined, options: StateOptions = {}): Receipt {
    requireKnownOptions('state.set', options, { timeToLiveMs: true })
    return this.#core.state.set(key, value, options.timeToLiveMs)
  }

  /** The value as this server sees it; undefined when it is absent, removed or expired. @throws NotLoadedError */
  get(key: string): Uint8Array | undefined {
    this.#core.requireLoaded()
    return this.#core.state.get(key)
  }
}
