import { serverOfReplica } from '../../base/model/identity.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { type CheckpointScope, scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'
import { nothingWritten, Receipt, type ReceiptHost } from '../storage/receipt.js'
import type { MadeWithdrawal, Settled } from './withdrawal-driver.js'

/** The result of a withdrawal. A backed withdrawal is final, while a provisional one is settled later. */
export class Withdrawal extends Receipt {
  readonly #made: Pick<MadeWithdrawal, 'id' | 'kind' | 'settled'> | undefined
  readonly #foreseen: MadeWithdrawal['kind'] | undefined

  /** @internal */
  constructor(
    host: ReceiptHost,
    group: WriteGroup,
    quantity: number | bigint,
    made: Pick<MadeWithdrawal, 'id' | 'kind' | 'settled'> | undefined,
    foreseen?: MadeWithdrawal['kind'],
  ) {
    super(host, group, quantity)
    this.#made = made
    this.#foreseen = foreseen
  }

  /** @internal */
  static simulated(host: ReceiptHost, quantity: number | bigint, kind: MadeWithdrawal['kind']): Withdrawal {
    return new Withdrawal(...nothingWritten(host), quantity, undefined, kind)
  }

  /** @internal Nothing was taken, so there is nothing to wait for. */
  static override ofNothing(host: ReceiptHost): Withdrawal {
    return new Withdrawal(...nothingWritten(host), 0, undefined)
  }

  /** True for `simulate`: nothing was taken. The withdrawal says what would have happened. */
  get isSimulated(): boolean {
    return this.#foreseen !== undefined
  }

  /** 'backed': final from the start. 'provisional': `settled` says how it ends. */
  get kind(): 'backed' | 'provisional' {
    return this.#foreseen ?? this.#made?.kind ?? 'backed'
  }

  /** UUIDv7 of a provisional withdrawal, which events also name. Undefined when backed. */
  get id(): string | undefined {
    return this.#made?.kind === 'provisional' ? this.#made.id : undefined
  }

  /**
   * Resolves with the outcome of the withdrawal:
   * - 'confirmed': the withdrawal is final. A backed withdrawal resolves to this immediately.
   * - 'compensated': the items are back in the storage, so take them from the player.
   * - 'kept': the withdrawal lost a conflict, but an operator let it stand.
   * @throws NotRunningError if the node stops first. After the next start, the `compensated` event reports any
   * compensation.
   */
  get settled(): Promise<Settled> {
    return this.#made ? this.#made.settled.wait() : Promise.resolve('confirmed')
  }

  override toJSON(): Record<string, unknown> {
    const { id, kind } = this
    return { ...super.toJSON(), kind, ...(id !== undefined && { id }) }
  }
}

/** A provisional withdrawal, as events and lists show it. */
export interface WithdrawalCase {
  /** UUIDv7 of the withdrawal. */
  readonly id: string
  /** The server that made it. */
  readonly serverId: string
  /** Id of the storage. */
  readonly storage: string
  /** Canonical item key. */
  readonly item: string
  /** How many items. */
  readonly amount: bigint
  /** When the withdrawal was made, by its server's wall clock, in milliseconds since the Unix epoch. */
  readonly madeAtMs: number
  /** Its present state; see `ProvisionalState`. */
  readonly state: ProvisionalWithdrawal['state']
  /** The `by` that the caller gave, if any. */
  readonly by?: string
  /** The operation id that the caller gave, if any. */
  readonly operationId?: string
  /** The scope that the caller gave, if any; a list only if it named several. */
  readonly scope?: CheckpointScope | readonly CheckpointScope[]
}

export function describeCase(withdrawal: ProvisionalWithdrawal): WithdrawalCase {
  const { id, replica, storage, item, amount, madeAtMs, state } = withdrawal
  const serverId = serverOfReplica(replica)
  const { by, operationId, scopes = [] } = withdrawal.caller ?? {}
  return jsonSafe({
    id,
    serverId,
    storage,
    item,
    amount: BigInt(amount),
    madeAtMs,
    state,
    ...(by !== undefined && { by }),
    ...(operationId !== undefined && { operationId }),
    ...(scopes.length > 0 && {
      scope: scopes.length === 1 ? scopeOfKey(scopes[0]!) : scopes.map(scopeOfKey),
    }),
  })
}
