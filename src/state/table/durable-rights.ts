import type { ReplicaId } from '../../base/model/identity.js'
import type { CounterValue } from '../model/cell.js'
import type { FoldView } from '../model/fold.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import { grantedTo, type Quantity } from '../model/rights.js'
import type { CellRow, EntryRow } from '../model/rows.js'
import type { CounterCells } from './counter-cells.js'

interface Cells {
  readonly counters: CounterCells
  readonly folds: FoldView | undefined
  /** The replica that this server writes as. */
  readonly selfReplica: ReplicaId | undefined
  entryOf(cell: CellRow): EntryRow
}

/** Returns the rights that a local cell contributes: its net deposits minus its grants to other replicas. */
export function ownDurableRights(table: Cells, cell: CellRow): Quantity {
  const { counters, folds, selfReplica } = table
  let rights = counters.contribution(cell)
  const entry = table.entryOf(cell)
  for (const [receiver, amount] of counters.grants(cell)) {
    const holder = folds ? folds.holderOf(entry, receiver) : receiver
    if (holder !== selfReplica) rights = subtractQuantities(rights, amount)
  }
  return rights
}

/** What a list of grants gives to the own replica, or to a former one whose rights it holds. */
export function grantedToSelf(
  { folds, selfReplica }: Cells,
  entry: EntryRow,
  granted: CounterValue['granted'],
): Quantity {
  if (!folds) return grantedTo(granted, selfReplica!)
  let sum: Quantity = 0
  for (const [receiver, amount] of granted) {
    if (folds.holderOf(entry, receiver) === selfReplica) sum = addQuantities(sum, amount)
  }
  return sum
}
