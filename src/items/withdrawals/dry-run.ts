import { InsufficientQuantityError, InsufficientRightsError } from '../../base/model/errors.js'
import { CellKind } from '../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import { notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ItemPlace } from './core/effects.js'
import type { Settlement } from './core/settlement.js'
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
  mode: 'optimistic' | 'backed',
  spender?: string,
): 'backed' | 'provisional' {
  const namespace = partition.table.findNamespace(CellKind.counter, storage)
  const entry = namespace && settlement.entries.find(namespace, item)
  if (entry === undefined)
    throw new InsufficientQuantityError({ item, requested: BigInt(amount), visible: 0n })
  if (settlement.spendable(entry, spender) >= amount) return 'backed'
  if (settlement.attainable(entry) < amount) throw tooFew(partition, settlement, entry, item, amount)
  if (mode === 'optimistic') return 'provisional'
  const unsaved = settlement.withheld.unsaved(entry, spender)
  let withinReach = addQuantities(
    settlement.spendable(entry, spender),
    subtractQuantities(unsaved.amount, unsaved.failing),
  )
  for (const [replica, held] of settlement.entries.rightsOf(entry))
    if (held > 0 && settlement.reachable.has(replica)) withinReach = addQuantities(withinReach, held)
  if (withinReach >= amount) return 'backed'
  throw notBacked(partition, settlement, entry, item, amount)
}

export function tooFew(
  partition: Partition,
  settlement: Settlement,
  entry: EntryRow,
  item: string,
  amount: Quantity,
): InsufficientQuantityError {
  const { entries } = settlement
  const attainable = BigInt(settlement.attainable(entry))
  return new InsufficientQuantityError({
    item,
    requested: BigInt(amount),
    visible: BigInt(notNegative(entries.total(entry))),
    attainable,
    remedy: lockedRightsRemedy(partition, entries.rightsOf(entry)),
  })
}

export function notBacked(
  partition: Partition,
  { entries }: Settlement,
  entry: EntryRow,
  item: string,
  amount: Quantity,
): InsufficientRightsError {
  const rights = entries.rightsOf(entry)
  const holders = rightsHolders(rights, partition.ownReplica.replica)
  return new InsufficientRightsError({
    item,
    requested: BigInt(amount),
    visible: BigInt(notNegative(entries.total(entry))),
    ownRights: BigInt(partition.own.rights(entry)),
    holders,
    remedy: lockedRightsRemedy(partition, rights),
  })
}
