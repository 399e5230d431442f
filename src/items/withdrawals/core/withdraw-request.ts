import type { Quantity } from '../../../state/model/rights.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { ProvisionalWithdrawal, WithdrawalCaller } from '../../../state/partition/provisional.js'
import type { ItemPlace } from './effects.js'

/** Builds an extra write for the withdrawal's batch. It runs only on success, so a refusal leaves nothing behind. */
export type AlsoWrite = () => OwnWrite

export interface WithdrawRequest extends ItemPlace {
  readonly amount: Quantity
  /** UUIDv7. Names the provisional withdrawal or the waiting one. */
  readonly id: string
  readonly mode: 'optimistic' | 'backed'
  /** Wall time, for resolvers and people. Default: the time of the call. */
  readonly madeAtMs?: number
  /** The deadline until which a `backed` withdrawal waits for rights. */
  readonly untilMs: number
  readonly alsoWrite?: AlsoWrite
  /** Stored with the withdrawal if it becomes provisional. */
  readonly caller?: WithdrawalCaller | undefined
}

export type WithdrawOutcome =
  | { readonly type: 'backed' }
  | { readonly type: 'provisional'; readonly withdrawal: ProvisionalWithdrawal }
  /** Effect 'withdrawn' or 'refused' follows. */
  | { readonly type: 'waiting' }
  | { readonly type: 'insufficient-quantity'; readonly attainable: Quantity }
  | { readonly type: 'overloaded' }
