import type { StoragePlace } from '../../base/model/storage-place.js'
import { CellKind } from '../model/cell.js'
import { MAX_NAMESPACE_LENGTH } from '../model/limits.js'
import type { EntryIndex } from './entry-index.js'

/** The namespace of shared counters. It is not a valid storage id. */
export const COUNTERS = ''
/** Precedes each part of the name of a transit namespace. No id may contain this character. */
const TRANSIT = '\u0001'
/** Stands in place of the transfer's id in the name of items that are on their way back. */
const RETURNING = 'back'

/** In place of the generation of a pack: no pack has the storage as it is now. */
export const CHANGED = 0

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
  /** For the items of a storage, its number in `StorageNames`. Otherwise `NO_ORDINAL`. */
  readonly ordinal: number
  /** Set when the storage has fallen asleep. Whoever has kept this object must then look the storage up again. */
  isGone: boolean
  /** Reset by every lookup, and raised by each round of `Sleepers.rest`. */
  unusedRounds: number
  /** The storage stays awake while this is above 0. */
  keepers: number
  /** The generation of the first pack that has the storage as it is now, or `CHANGED`. */
  packedIn: number
  /** The sum of the hashes of its cells in that pack. */
  packedSum: number
}

/** Whether it has items: those of a storage, or those in transit to one. */
export function hasItems({ kind, name }: Pick<Namespace, 'kind' | 'name'>): boolean {
  return kind === CellKind.counter && name !== COUNTERS
}

/** Whether it has the items of a storage. */
export function isStorage(namespace: Pick<Namespace, 'kind' | 'name'>): boolean {
  return hasItems(namespace) && !namespace.name.startsWith(TRANSIT)
}

/** Where items in transit are going, and where they come from. */
export interface Transit {
  readonly target: StoragePlace & { readonly world: string }
  /** The transfer that sent them, and its source. Earlier versions did not record it. */
  readonly origin?: { readonly transferId: string; readonly source: StoragePlace }
  /** Whether the target is the storage that they once left, which takes them back whatever its capacity. */
  readonly isReturning?: boolean
}

/**
 * Returns the namespace, in the shared partition, of items in transit. The target comes first, because earlier versions
 * read no further. They also refuse a longer name, so an origin that does not fit is left out.
 */
export function transitName({ isReturning, origin, target }: Transit): string {
  const plain = TRANSIT + target.world + TRANSIT + target.storage
  const more = origin ? [origin.transferId, origin.source.world ?? '', origin.source.storage] : []
  const full = [plain, ...(isReturning ? [RETURNING] : more)].join(TRANSIT)
  return full.length <= MAX_NAMESPACE_LENGTH ? full : plain
}

/** The reverse of `transitName`. Returns undefined for any other namespace. */
export function transitOf(name: string): Transit | undefined {
  if (!name.startsWith(TRANSIT)) return undefined
  const [, world, storage, transferId, sourceWorld, sourceStorage] = name.split(TRANSIT)
  const target = { world: world!, storage: storage! }
  if (sourceStorage === undefined) return { target, isReturning: transferId === RETURNING }
  const source = { world: sourceWorld || undefined, storage: sourceStorage }
  return { target, origin: { transferId: transferId!, source } }
}
