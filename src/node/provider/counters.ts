import { COUNTER_LIMIT, checkKey } from '../../base/model/checks.js'
import { AbortedError, InvalidArgumentError, NoQuorumError } from '../../base/model/errors.js'
import { Deadline } from '../../base/util/deadline.js'
import { DEFAULT_STRONG_TIMEOUT_MS } from '../../consensus/group/strong-keys.js'
import { StrongCounters } from '../../consensus/registry/strong-counters.js'
import { SharedCounters } from '../../items/counters/shared-counters.js'
import type { Receipt } from '../../items/storage/receipt.js'
import { strongKeysAccess } from '../access/strong-keys.js'
import { type WriteAccess, writeAccess } from '../access/writes.js'
import type { MeshNode } from '../mesh-node.js'
import type { Patience } from './call-options.js'

/**
 * The counters of a provider. A counter has two parts, one in the strong keys and one that is gossiped, and its value
 * is their sum. Neither is copied into the other, because a server that is cut off may add to the second at any time.
 */
export class Counters {
  readonly #core: WriteAccess
  readonly #shared: SharedCounters
  readonly #strong: StrongCounters

  constructor(node: MeshNode) {
    this.#core = writeAccess(node)
    this.#shared = new SharedCounters(this.#core.durableState.partitions.shared, this.#core)
    this.#strong = new StrongCounters(strongKeysAccess(node), (name) => this.#shared.value(name))
  }

  /** Adds to the strong part, and returns the sum. @throws as `StrongCounters.add` */
  async addStrongly(key: string, delta: bigint, patience: Patience): Promise<bigint> {
    const name = nameOf(key)
    const rest = this.#core.readiness.reached ? patience : await this.#untilLoaded(name, patience)
    return this.#strong.add(name, delta, rest)
  }

  /** Adds to the gossiped part, and returns the sum that this server sees. @throws as `SharedCounters.add`, InvalidArgumentError, NotLoadedError */
  addWeakly(key: string, delta: bigint): { readonly value: bigint; readonly receipt: Receipt } {
    const name = nameOf(key)
    this.#core.requireLoaded()
    const value = this.#strong.peek(name) + this.#shared.value(name) + delta
    if (value > COUNTER_LIMIT || value < -COUNTER_LIMIT)
      throw new InvalidArgumentError(`counter ${JSON.stringify(name)}: the value would be beyond 2^511`)
    return { value, receipt: this.#shared.add(name, delta) }
  }

  /**
   * A starting server may reach the strong keys before it has caught up with the gossiped part, and would then give
   * earlier numbers again. Returns the patience that is left.
   */
  async #untilLoaded(name: string, patience: Patience): Promise<Patience> {
    const { environment, readiness } = this.#core
    const { signal, timeoutMs = DEFAULT_STRONG_TIMEOUT_MS } = patience
    if (signal?.aborted) throw new AbortedError('the signal fired before the counter was changed')
    const expired = () =>
      new NoQuorumError(
        `counter ${JSON.stringify(name)}: this server has not caught up with its mesh within ${timeoutMs} ms. Try again when it is linked, or pass a weaker level`,
      )
    const deadline = new Deadline({ environment, timeoutMs, signal, expired })
    try {
      await deadline.wait(readiness.wait())
      return { ...patience, timeoutMs: deadline.restMs() }
    } finally {
      deadline.dispose()
    }
  }
}

function nameOf(key: string): string {
  return checkKey(key, 'counter key').normalize('NFC')
}
