import type { Quantity } from '../../../state/model/rights.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { ProvisionalWithdrawal, WithdrawalCaller } from '../../../state/partition/provisional.js'
import type { ItemPlace } from './effects.js'

/** Builds an extra write for the withdrawal's batch. It runs only on success, so a refusal leaves nothing behind. */
export type AlsoWrite = () => OwnWrite

export interface WithdrawRequest extends ItemPlace {
  readonly amount: Quantity
  /** UUIDv7. Names the withdrawal if it becomes provisional. */
  readonly id: string
  /** Wall time, for resolvers and people. Default: the time of the call. */
  readonly madeAtMs?: number
  readonly alsoWrite?: AlsoWrite | undefined
  /** Stored with the withdrawal if it becomes provisional. */
  readonly caller?: WithdrawalCaller | undefined
}

export type WithdrawOutcome =
  | { readonly type: 'backed' }
  | { readonly type: 'provisional'; readonly withdrawal: ProvisionalWithdrawal }
  | { readonly type: 'insufficient-quantity'; readonly attainable: Quantity }
