import { requireKnownOptions } from '../../base/model/options.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { NodeCore } from '../node-core.js'

/** Options of `node.state.set()`. */
export interface StateOptions {
  /** After this time, in milliseconds, the value reads as absent everywhere. Default: it stays. */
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
   * Sets a value of at most 64 KiB; undefined removes it. Applied here at once, and journalled.
   * @throws InvalidArgumentError, and as `Storage.deposit` when the node takes no writes
   */
  set(key: string, value: Uint8Array | undefined, options: StateOptions = {}): Receipt {
    requireKnownOptions('state.set', options, { timeToLiveMs: true })
    return this.#core.state.set(key, value, options.timeToLiveMs)
  }

  /** The value as this server sees it; undefined when it is absent, removed or expired. */
  get(key: string): Uint8Array | undefined {
    return this.#core.state.get(key)
  }
}
