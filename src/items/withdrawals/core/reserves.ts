import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../../state/model/rights.js'
import type { BorrowAsk, EffectQueue } from './effects.js'
import type { ItemState } from './item-state.js'

/**
 * Returns how much this server can grant. A debt may take all of its rights. A claim gets what local waiters and the
 * local claims that outrank it do not need. A reserve gets half of what is left beyond the local reserve.
 */
export function spareRights(
  purpose: BorrowAsk['purpose'],
  held: Readonly<Record<'rights' | 'available' | 'claimed' | 'reserve', Quantity>>,
): Quantity {
  const { rights, available, claimed, reserve } = held
  if (purpose === 'debt' || rights <= 0) return rights
  const unclaimed = subtractQuantities(available, claimed)
  if (purpose === 'claim') return notNegative(unclaimed)
  const spare = subtractQuantities(unclaimed, reserve)
  // Round up, so that the last item can also move to where it is wanted.
  return spare <= 0 ? 0 : half(spare)
}

/** Asks for rights ahead of the demand. */
export function fillReserve(
  rights: Quantity,
  state: ItemState,
  reachable: ReadonlySet<ReplicaId>,
  nowMs: number,
  effects: EffectQueue,
): void {
  const reserve = state.demand.reserve(nowMs)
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
