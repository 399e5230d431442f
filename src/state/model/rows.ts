import type { Brand } from '../../base/model/brand.js'

/** Row of an entry in a `CellTable`: a key with the cells that replicas have for it. */
export type EntryRow = Brand<number, 'EntryRow'>

/** Row of a cell in a `CellTable`: one replica's part of an entry. */
export type CellRow = Brand<number, 'CellRow'>

/** Index of a replica in a `Partition`. */
export type ReplicaIndex = Brand<number, 'ReplicaIndex'>

/** No row: the end of a list, a row that is free. */
export const NO_CELL = -1 as CellRow
export const NO_ENTRY = -1 as EntryRow
export const NO_REPLICA = -1 as ReplicaIndex
