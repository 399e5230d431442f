import type { ConsistencyLevel } from '../../base/model/consistency.js'
import type { Shortfall } from '../../base/model/shortfall.js'
import { INSPECT, inspected } from '../../base/util/inspection.js'
import { WriteGroup } from '../../durable/commit/write-group.js'
import type { ReachOptions } from '../levels/levels.js'

/** The part of a node that tracks how far a write has replicated. */
export interface ReceiptHost {
  reached(group: WriteGroup, level: ConsistencyLevel, options: ReachOptions): Promise<void>
}

/**
 * Returned by every write. The write has already been applied on this server; the receipt tracks its durability and
 * replication.
 */
export class Receipt {
  readonly #host: ReceiptHost
  readonly #group: WriteGroup
  readonly #quantity: number | bigint
  #shortfall: Shortfall | undefined

  /** @internal `quantity`: how much was deposited or withdrawn. */
  constructor(host: ReceiptHost, group: WriteGroup, quantity: number | bigint) {
    this.#host = host
    this.#group = group
    this.#quantity = quantity
  }

  /** @internal Returns a receipt that is already durable, for a call that wrote nothing. */
  static ofNothing(host: ReceiptHost): Receipt {
    return new Receipt(...nothingWritten(host), 0)
  }

  /** How many items were deposited or withdrawn. */
  get amount(): bigint {
    return BigInt(this.#quantity)
  }

  /**
   * Why a `take` moved fewer items than its limit. It is undefined if the take moved them all or repeats an operation
   * id, and for every other call but a session's `insert` that a limit has cut: 'storage-full' or 'move-limit'.
   */
  get shortfall(): Shortfall | undefined {
    return this.#shortfall
  }

  /** @internal */
  withShortfall(shortfall: Shortfall): this {
    this.#shortfall = shortfall
    return this
  }

  /** @internal A receipt for this write and an earlier one together. Writes become durable in their order. */
  after(earlier: Receipt): Receipt {
    return this.#quantity === 0 ? earlier : new Receipt(this.#host, this.#group, this.amount + earlier.amount)
  }

  /** 'durable' when the journal holds the write. */
  get state(): 'pending' | 'durable' {
    return this.#group.durable.reached ? 'durable' : 'pending'
  }

  /**
   * Resolves once the write would survive a crash of this server. With durability 'memory', it resolves once the
   * write may be sent to peers.
   * @throws DiskFullError while the disk is full. The node keeps retrying, so the write may still become durable.
   * @throws JournalFailedError, NotRunningError: the write may be lost if this server crashes.
   */
  get durable(): Promise<void> {
    return this.#group.durable.wait()
  }

  /** @internal As `durable`, for a caller that may stop waiting. */
  durableUntilLeft(): { readonly reached: Promise<void>; readonly leave: () => void } {
    return this.#group.durable.waitUntilLeft()
  }

  /**
   * Resolves once enough servers hold the write to satisfy `level`. `timeoutMs` defaults to 5,000. A rejection does
   * not undo the write.
   * @throws LevelNotReachedError, which says how many servers hold the write; AbortedError; and whatever `durable`
   * throws
   */
  reached(level: ConsistencyLevel, options: ReachOptions = {}): Promise<void> {
    return this.#host.reached(this.#group, level, options)
  }

  /** For logs. The amount is a decimal string. */
  toJSON(): Record<string, unknown> {
    const { amount, shortfall, state } = this
    return { amount: String(amount), state, ...(shortfall && { shortfall }) }
  }

  /** @internal */
  [INSPECT](_depth: number, options: unknown, inspect: (value: unknown, options: unknown) => string): string {
    return inspected(this, options, inspect)
  }
}

/** The host and group for a receipt without a write, which has trivially reached every level. */
export function nothingWritten(host: ReceiptHost): [ReceiptHost, WriteGroup] {
  const group = new WriteGroup()
  group.durable.reach(undefined)
  return [{ reached: (_group, _level, options) => host.reached(group, 'LOCAL', options) }, group]
}
