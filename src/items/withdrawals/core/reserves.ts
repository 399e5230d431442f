import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../../state/model/rights.js'
import type { Demand } from './demand.js'
import type { BorrowAsk, EffectQueue } from './effects.js'
import type { ItemState } from './item-state.js'
import type { Reachable } from './settlement-conditions.js'

/**
 * Returns how much this server can grant. `claimed` is what its own claims keep from this request. A debt or a claim
 * may take all the rest, and a reserve gets half of what is left beyond the local reserve.
 */
export function spareRights(
  purpose: BorrowAsk['purpose'],
  { rights, claimed, reserve }: Readonly<Record<'rights' | 'claimed' | 'reserve', Quantity>>,
): Quantity {
  const unclaimed = subtractQuantities(rights, claimed)
  if (purpose !== 'reserve') return notNegative(unclaimed)
  const spare = subtractQuantities(unclaimed, reserve)
  // Round up, so that the last item can also move to where it is wanted.
  return spare <= 0 ? 0 : half(spare)
}

/** A cushion covers at least this many withdrawals of the largest recent size, or else there is none. */
const MIN_CUSHION_WITHDRAWALS = 8
/**
 * It covers up to this many where the item is plentiful enough. On a server that is short of CPU a grant takes seconds.
 * A smaller one would be spent before it arrives, and the cost of the provisional withdrawals would delay the next.
 */
const MAX_CUSHION_WITHDRAWALS = 256
/** All cushions together hold at most this share of an item, so that scarce items stay where they are. */
const CUSHION_SHARE = 0.25

/**
 * The rights to keep at hand for an item that is plentiful. A server that takes it only now and then has a rate too low
 * to predict the next amount. Unlike the reserve, a cushion is not defended against other servers.
 */
export function cushionOf({ peak }: Demand, quantity: Quantity, replicas: number): number {
  const share = Math.floor((CUSHION_SHARE * Number(quantity)) / replicas)
  const cushion = Math.min(MAX_CUSHION_WITHDRAWALS * peak, share)
  return Number.isSafeInteger(cushion) && cushion >= MIN_CUSHION_WITHDRAWALS * peak ? cushion : 0
}

export function wantedAtHand(demand: Demand, cushion: Quantity, nowMs: number): Quantity {
  const forRate = demand.reserve(nowMs)
  return cushion > forRate ? cushion : forRate
}

/** Asks for rights ahead of the demand. */
export function fillReserve(
  { rights, cushion }: { readonly rights: Quantity; readonly cushion: number },
  state: ItemState,
  reachable: Reachable,
  nowMs: number,
  effects: EffectQueue,
): void {
  const reserve = wantedAtHand(state.demand, cushion, nowMs)
  // A debt has its own request, and must not keep the reserve from being refilled.
  const atHand = notNegative(rights)
  // Refill only below half of the reserve. Donors also keep their own reserve, so rights do not bounce between two
  // busy servers.
  if (addQuantities(atHand, atHand) >= reserve) return
  state.borrowing('reserve').ask(subtractQuantities(reserve, atHand), reachable, nowMs, effects)
}

function half(amount: Quantity): Quantity {
  return typeof amount === 'number' ? Math.ceil(amount / 2) : (amount + 1n) / 2n
}
