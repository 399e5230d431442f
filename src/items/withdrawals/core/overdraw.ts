import type { ReplicaId } from '../../../base/model/identity.js'
import { addQuantities, subtractQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import type { ProvisionalWithdrawal } from '../../../state/partition/provisional.js'
import { type ConflictContext, type ConflictResolver, lowerIdResolver } from './resolver.js'
import type { SettlementConditions } from './settlement-conditions.js'

/**
 * Returns the amount by which an item is provably overdrawn. The result is 0 unless both of these hold:
 * - The quantity, minus the rights stranded on superseded replicas, is negative.
 * - Every replica with negative rights has enough undecided withdrawals of its own to explain them.
 *
 * If a replica's debt is unexplained, the deposit or grant that backed its spending has not arrived here yet, and no
 * withdrawal may be compensated on that account (invariant W4).
 */
export function visibleOverdraw(
  total: Quantity,
  rights: ReadonlyMap<ReplicaId, Quantity>,
  undecided: readonly Pick<ProvisionalWithdrawal, 'amount' | 'replica'>[],
  conditions: Pick<SettlementConditions, 'isSuperseded'>,
): Quantity {
  const left = attainable(total, rights, conditions)
  if (left >= 0) return 0
  for (const [replica, held] of rights) {
    if (held >= 0) continue
    let explained: Quantity = 0
    for (const withdrawal of undecided) {
      if (withdrawal.replica === replica) explained = addQuantities(explained, withdrawal.amount)
    }
    if (addQuantities(held, explained) < 0) return 0
  }
  return -left
}

/** Returns the quantity minus the rights stranded on superseded replicas. */
export function attainable(
  total: Quantity,
  rights: ReadonlyMap<ReplicaId, Quantity>,
  conditions: Pick<SettlementConditions, 'isSuperseded'>,
): Quantity {
  let left = total
  for (const [replica, held] of rights) {
    if (held > 0 && conditions.isSuperseded(replica)) left = subtractQuantities(left, held)
  }
  return left
}

/**
 * Chooses the withdrawals to compensate: as few from the end of the resolver's order as remove the overdraw. All
 * servers that see the same withdrawals and use the same resolver make the same choice.
 */
export function chooseLosers(
  undecided: readonly ProvisionalWithdrawal[],
  resolver: ConflictResolver,
  context: ConflictContext,
): { losers: ProvisionalWithdrawal[]; strongest: ProvisionalWithdrawal | undefined } {
  const ordered = [...undecided].sort(byId)
  ordered.sort((left, right) => (winner(left, right, resolver, context) === left ? -1 : 1))
  const losers: ProvisionalWithdrawal[] = []
  let restored: Quantity = 0
  while (restored < context.overdraw && ordered.length > 0) {
    const loser = ordered.pop()!
    losers.push(loser)
    restored = addQuantities(restored, loser.amount)
  }
  return { losers, strongest: ordered[0] }
}

export function byId(left: ProvisionalWithdrawal, right: ProvisionalWithdrawal): number {
  return left.id < right.id ? -1 : left.id > right.id ? 1 : 0
}

function winner(
  left: ProvisionalWithdrawal,
  right: ProvisionalWithdrawal,
  resolver: ConflictResolver,
  context: ConflictContext,
): ProvisionalWithdrawal {
  try {
    const chosen = resolver.resolve(left, right, context)
    if (chosen === left || chosen === right) return chosen
  } catch {
    // If the resolver throws, the order of ids decides; see ConflictResolver.
  }
  return lowerIdResolver.resolve(left, right, context)
}
