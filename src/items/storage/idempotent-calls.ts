import { WriteGroup, type WritePosition } from '../../durable/commit/write-group.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import { ReceivedWrite } from '../levels/received-writes.js'
import { Withdrawal } from '../withdrawals/withdrawal.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import type { IdempotencyStore } from './idempotency-store.js'
import { Receipt } from './receipt.js'
import type { StorageHost } from './storage-host.js'

/** A call's operation id, with a description of the call that must be identical on retry. */
export interface NamedCall {
  readonly operationId: string
  readonly content: string
  /** True for a deposit that may be taken back if another server turns out to have made it too. */
  readonly isReversible?: boolean
}

/** Ensures that each operation id on a storage takes effect only once. */
export class IdempotentCalls {
  constructor(
    private readonly storage: string,
    private readonly partition: Partition,
    private readonly host: StorageHost,
    private readonly withdrawals: WithdrawalDriver,
    private readonly log: IdempotencyStore,
  ) {}

  /**
   * Returns a receipt for the earlier call with this id, or undefined if there was none.
   * @throws InvalidArgumentError for a malformed id; ConflictError if the id was used for a different operation, or
   * by a call that is still in progress
   */
  receipt(call: NamedCall | undefined, quantity: number | bigint): Receipt | undefined {
    const known = call && this.find(call)
    if (!call || !known) return undefined
    return new Receipt(this.host, this.groupOf(call, known.position), known.amount ?? quantity)
  }

  /** Returns the withdrawal made by the earlier call with this id, in its current state. @throws as `receipt` */
  withdrawal(call: NamedCall | undefined, quantity: number | bigint): Withdrawal | undefined {
    const known = call && this.find(call)
    if (!call || !known) return undefined
    const made = this.withdrawals.recall(this.storage, known.withdrawalId)
    return new Withdrawal(this.host, this.groupOf(call, known.position), known.amount ?? quantity, made)
  }

  /**
   * Returns the write that records the call, to be batched with the call's own writes. It allocates a table row, so
   * call it only once the operation is certain to happen.
   */
  record(call: NamedCall, withdrawalId = '', amount?: number | bigint): OwnWrite {
    const { content, isReversible = false, operationId } = call
    return this.log.write({ storage: this.storage, operationId, content, isReversible }, withdrawalId, amount)
  }

  /** Whether the id has taken effect, even while a call that reserved it is still waiting. */
  isUsed({ operationId }: NamedCall): boolean {
    return this.log.has(this.storage, operationId)
  }

  /** Reserves the operation id while `work` runs, so that a concurrent call cannot use it. */
  alone<Result>(call: NamedCall | undefined, work: () => Promise<Result>): Promise<Result> {
    return call === undefined ? work() : this.log.reserving(this.storage, call.operationId, work)
  }

  private find({ operationId, content }: NamedCall) {
    return this.log.find({ storage: this.storage, operationId, content })
  }

  /** Returns a write group for an earlier write: the current group if it is pending, otherwise one at its position. */
  private groupOf({ operationId }: NamedCall, position: WritePosition | undefined): WriteGroup {
    if (position && position.replica !== this.partition.ownReplica.replica)
      return new ReceivedWrite(this.partition, position)
    if (!position && !this.log.isLeft(this.storage, operationId)) return this.host.groupOf(this.partition)
    // A write that is left to another process gets no number here, and so reaches no level beyond LOCAL.
    const group = new WriteGroup()
    group.durable.reach(undefined)
    if (position) group.numbered.reach(position)
    return group
  }
}

/** Describes a withdrawal independently of the method that made it, because a retry may use another method. */
export function withdrawCall(
  operationId: string | undefined,
  quantity: number | bigint,
  key: string,
): NamedCall | undefined {
  return operationId === undefined ? undefined : { operationId, content: `withdraw ${quantity} ${key}` }
}
