import { grouped } from '../../base/util/grouped.js'
import type { JointSwap } from '../../saves/groups/joint-store.js'

export interface RowAddress<Table> {
  readonly table: Table
  readonly id: string
}

/** Orders the tables and their rows, so that all servers take their locks in the same order. */
export function byTable<Table extends { readonly name: string }>(
  swaps: readonly JointSwap<RowAddress<Table>>[],
): { table: Table; rows: JointSwap<RowAddress<Table>>[] }[] {
  const sorted = swaps.toSorted((one, other) => (keyOf(one) < keyOf(other) ? -1 : 1))
  const tables = grouped(sorted, ({ address }) => address.table.name)
  return [...tables.values()].map((rows) => ({ table: rows[0]!.address.table, rows }))
}

type Cut = readonly JointSwap<RowAddress<{ readonly name: string }>>[]

/** Describes a *cut*, an atomic write of several saves, to the statement queue, which treats it as one call. */
export const CUT_TRAITS = {
  tablesOf: (cut: Cut) => [...new Set(cut.map(({ address }) => address.table.name))].sort(),
  rowsOf: (cut: Cut) => cut.map(keyOf),
  bytesOf: (cut: Cut) => cut.reduce((sum, { json }) => sum + Buffer.byteLength(json), 0),
}

function keyOf({ address }: Cut[number]): string {
  return `${address.table.name}\n${address.id}`
}
