import type { StoragePlace } from '../../base/model/storage-place.js'
import { CellKind } from '../model/cell.js'
import type { EntryIndex } from './entry-index.js'

/** Name of the counters that belong to no storage; no storage has it. */
export const COUNTERS = ''
/** Comes before the world and the storage that items in transit go to. No id has such a character. */
const TRANSIT = '\u0001'

/** The entries of one kind under one name: the items of a storage, the registers, the members. */
export interface Namespace {
  readonly kind: number
  readonly name: string
  readonly index: number
  /** Key → entry row. */
  readonly entries: EntryIndex
}

/** Whether it has items: those of a storage, or those in transit to one. */
export function hasItems({ kind, name }: Pick<Namespace, 'kind' | 'name'>): boolean {
  return kind === CellKind.counter && name !== COUNTERS
}

/** Whether it has the items of a storage. */
export function isStorage(namespace: Pick<Namespace, 'kind' | 'name'>): boolean {
  return hasItems(namespace) && !namespace.name.startsWith(TRANSIT)
}

/** Where the shared partition has the items that are on their way to a storage of a world. */
export function transitTo(world: string, storage: string): string {
  return TRANSIT + world + TRANSIT + storage
}

/** Where the items in it are going; undefined when it is a storage. */
export function targetOfTransit(name: string): (StoragePlace & { readonly world: string }) | undefined {
  if (!name.startsWith(TRANSIT)) return undefined
  const [, world, storage] = name.split(TRANSIT)
  return { world: world!, storage: storage! }
}
