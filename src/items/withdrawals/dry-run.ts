import { InsufficientQuantityError, InsufficientRightsError } from '../../base/model/errors.js'
import { CellKind } from '../../state/model/cell.js'
import { addQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ItemPlace, Shortage } from './core/effects.js'
import type { Settlement, WithdrawRequest } from './core/settlement.js'
import { lockedRightsRemedy } from './locked-rights.js'
import { rightsHolders } from './rights-holders.js'

/**
 * Predicts whether a withdrawal would be backed or provisional, without making it.
 * @throws InsufficientQuantityError, InsufficientRightsError
 */
export function dryRun(
  partition: Partition,
  settlement: Settlement,
  { storage, item }: ItemPlace,
  amount: Quantity,
  mode: WithdrawRequest['mode'],
): 'backed' | 'provisional' {
  const namespace = partition.table.findNamespace(CellKind.counter, storage)
  const entry = namespace && settlement.entries.find(namespace, item)
  if (entry === undefined)
    throw new InsufficientQuantityError({ item, requested: BigInt(amount), visible: 0n })
  if (settlement.spendable(entry) >= amount) return 'backed'
  if (settlement.attainable(entry) < amount) throw tooFew(partition, settlement, entry, item, amount)
  if (mode === 'optimistic') return 'provisional'
  const shortage = settlement.shortage(entry)
  let withinReach = settlement.spendable(entry)
  for (const [replica, held] of shortage.rights)
    if (held > 0 && settlement.reachable.has(replica)) withinReach = addQuantities(withinReach, held)
  if (withinReach >= amount) return 'backed'
  throw notBacked(partition, item, amount, shortage)
}

export function tooFew(
  partition: Partition,
  settlement: Settlement,
  entry: EntryRow,
  item: string,
  amount: Quantity,
): InsufficientQuantityError {
  const { quantity, rights } = settlement.shortage(entry)
  const attainable = BigInt(settlement.attainable(entry))
  return new InsufficientQuantityError({
    item,
    requested: BigInt(amount),
    visible: BigInt(quantity),
    attainable,
    remedy: lockedRightsRemedy(partition, rights),
  })
}

export function notBacked(
  partition: Partition,
  item: string,
  amount: Quantity,
  { quantity, ownRights, rights }: Shortage,
): InsufficientRightsError {
  const holders = rightsHolders(rights, partition.ownReplica.replica)
  return new InsufficientRightsError({
    item,
    requested: BigInt(amount),
    visible: BigInt(quantity),
    ownRights: BigInt(ownRights),
    holders,
    remedy: lockedRightsRemedy(partition, rights),
  })
}
