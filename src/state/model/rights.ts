import type { ReplicaId } from '../../base/model/identity.js'
import type { CounterValue } from './cell.js'
import { addQuantities, subtractQuantities } from './quantity.js'

/**
 * Rights to withdraw (bounded counter, Balegas et al. 2015). For replica i with its cell's monotone totals,
 *
 *     rights(i) = D(i) − (W(i) − C(i)) − Σj T[i][j] + Σj T[j][i]        Σ rights = quantity
 *
 * Grants are totals too, so a grant that is repeated or arrives out of order counts once. No server writes T[i][i].
 * Both sums skip it, so it cannot create rights.
 */
export type Quantity = number | bigint

export interface ReplicaCounter {
  readonly replica: ReplicaId
  readonly value: CounterValue
}

/** What an own change adds to a counter. */
export interface CounterIncrement {
  readonly deposited: Quantity
  readonly withdrawn: Quantity
  readonly compensated: Quantity
  readonly granted: ReadonlyMap<ReplicaId, Quantity> | undefined
}

/**
 * Rights of every replica that has a cell or was granted something. `holderOf` names who holds what was granted to a
 * replica, where that has been folded.
 */
export function rightsByReplica(
  cells: Iterable<ReplicaCounter>,
  holderOf: (replica: ReplicaId) => ReplicaId = (replica) => replica,
): Map<ReplicaId, Quantity> {
  const rights = new Map<ReplicaId, Quantity>()
  const add = (replica: ReplicaId, amount: Quantity) =>
    rights.set(replica, addQuantities(rights.get(replica) ?? 0, amount))
  for (const { replica, value } of cells) {
    add(replica, counterContribution(value))
    for (const [receiver, amount] of value.granted) {
      const holder = holderOf(receiver)
      if (holder === replica) continue
      add(replica, -amount)
      add(holder, amount)
    }
  }
  return rights
}

/** What a replica's cell adds to the quantity: D − (W − C). Grants move rights, not items. */
export function counterContribution(
  value: Pick<CounterValue, 'deposited' | 'withdrawn' | 'compensated'>,
): Quantity {
  const kept = subtractQuantities(value.withdrawn, value.compensated)
  return subtractQuantities(value.deposited, kept)
}

export function notNegative(amount: Quantity): Quantity {
  if (amount < 0) return 0
  return amount
}

export function greater(left: Quantity, right: Quantity): Quantity {
  // Math.max takes no bigints.
  if (left < right) return right
  return left
}

export function lesser(left: Quantity, right: Quantity): Quantity {
  // Math.min takes no bigints.
  if (left > right) return right
  return left
}

/** The total granted to one replica. */
export function grantedTo(granted: CounterValue['granted'], receiver: ReplicaId): Quantity {
  for (const [replica, amount] of granted) if (replica === receiver) return amount
  return 0
}

/**
 * Adds increments to the grant totals, drops the totals that are 0, and sorts by replica id as the wire format
 * requires.
 */
export function addGrants(
  granted: CounterValue['granted'],
  increments: ReadonlyMap<ReplicaId, Quantity>,
): CounterValue['granted'] {
  const totals = new Map(granted)
  for (const [replica, amount] of increments) {
    totals.set(replica, addQuantities(totals.get(replica) ?? 0, amount))
  }
  return [...totals].filter(([, total]) => total !== 0).sort(([left], [right]) => (left < right ? -1 : 1))
}
