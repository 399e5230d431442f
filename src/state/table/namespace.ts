import type { StoragePlace } from '../../base/model/storage-place.js'
import { CellKind } from '../model/cell.js'
import type { EntryIndex } from './entry-index.js'

/** The namespace of shared counters. It is not a valid storage id. */
export const COUNTERS = ''
/** Prefixes the world and the storage in a transit namespace. No id may contain this character. */
const TRANSIT = '\u0001'

/** The entries of one kind under one name: the items of a storage, the registers, the members. */
export interface Namespace {
  readonly kind: number
  readonly name: string
  readonly index: number
  /** The hash of kind and name, from which the hashes of its keys continue. */
  readonly seed: number
  /** Key → entry row. */
  readonly entries: EntryIndex
  /** For a storage's items, the namespace of its operation ids once there is one. Following it spares a lookup by name. */
  ofOperations: Namespace | undefined
  /** The sum of its counters that are above 0. `CellTable` keeps it current, so totals need no scan. */
  totalItems: number | bigint
  /** How many of its counters are above 0. */
  totalKinds: number
}

/** Whether it has items: those of a storage, or those in transit to one. */
export function hasItems({ kind, name }: Pick<Namespace, 'kind' | 'name'>): boolean {
  return kind === CellKind.counter && name !== COUNTERS
}

/** Whether it has the items of a storage. */
export function isStorage(namespace: Pick<Namespace, 'kind' | 'name'>): boolean {
  return hasItems(namespace) && !namespace.name.startsWith(TRANSIT)
}

/** Returns the namespace, in the shared partition, of items in transit to a world's storage. */
export function transitTo(world: string, storage: string): string {
  return TRANSIT + world + TRANSIT + storage
}

/** Returns the destination of a transit namespace, or undefined for any other namespace. */
export function targetOfTransit(name: string): (StoragePlace & { readonly world: string }) | undefined {
  if (!name.startsWith(TRANSIT)) return undefined
  const [, world, storage] = name.split(TRANSIT)
  return { world: world!, storage: storage! }
}
