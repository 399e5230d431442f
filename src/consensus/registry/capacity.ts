import { encodeMessage } from '../../base/codec/encode.js'
import { bigintToWire, expectBigint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { Authorship } from './entity.js'

/** The limits of a storage. A limit that is absent does not apply. */
export interface StorageCapacity {
  /** The most items of all kinds together. */
  readonly items?: bigint
  /** The most kinds of items. Two items are of one kind when they have the same key. */
  readonly kinds?: number
  /** The most items of any one kind. */
  readonly perKind?: bigint
}

/** The limits to give a storage, each a whole number of 0 or more. A limit that is absent does not apply. */
export interface NewStorageCapacity {
  /** The most items of all kinds together. */
  readonly items?: number | bigint
  /** The most kinds of items. */
  readonly kinds?: number
  /** The most items of any one kind. */
  readonly perKind?: number | bigint
}

/** Identifies one life of a definition, and survives a move of the strong keys, which renumbers revisions. */
type Creation = Pick<Authorship, 'createdBy' | 'createdAtMs'>

const FORMAT_VERSION = 1
const MAX_LIMIT = 2n ** 128n

/** Returns undefined when no limit is set. @throws InvalidArgumentError */
export function checkCapacity(given: NewStorageCapacity | null | undefined): StorageCapacity | undefined {
  if (given === undefined || given === null) return undefined
  requireKnownOptions('capacity', given, { items: true, kinds: true, perKind: true })
  return capacityOf(
    checkLimit('items', given.items, MAX_LIMIT),
    checkLimit('kinds', given.kinds, BigInt(Number.MAX_SAFE_INTEGER)),
    checkLimit('perKind', given.perKind, MAX_LIMIT),
  )
}

function checkLimit(name: string, value: unknown, most: bigint): bigint | undefined {
  if (value === undefined) return undefined
  const limit = typeof value === 'number' && Number.isSafeInteger(value) ? BigInt(value) : value
  if (typeof limit === 'bigint' && limit >= 0n && limit <= most) return limit
  throw new InvalidArgumentError(
    `capacity.${name} must be a whole number from 0 to ${most}; leave it out for no limit`,
  )
}

function capacityOf(items?: bigint, kinds?: bigint, perKind?: bigint): StorageCapacity | undefined {
  if (items === undefined && kinds === undefined && perKind === undefined) return undefined
  const capacity = {
    ...(items !== undefined && { items }),
    ...(kinds !== undefined && { kinds: Number(kinds) }),
    ...(perKind !== undefined && { perKind }),
  }
  return Object.freeze(jsonSafe(capacity))
}

export function sameCapacity(left: StorageCapacity | undefined, right: StorageCapacity | undefined): boolean {
  return left?.items === right?.items && left?.kinds === right?.kinds && left?.perKind === right?.perKind
}

/**
 * A capacity has a strong key of its own, because a server that predates capacities rewrites a definition from the
 * fields it knows. Such a server also leaves the key behind when it deletes the definition, so the value names the
 * definition that it belongs to, and a later definition with the same id does not inherit it.
 */
export function encodeCapacity({ items, kinds, perKind }: StorageCapacity, definition: Creation): Uint8Array {
  const limits = [items, kinds, perKind].map((limit) =>
    limit === undefined ? null : bigintToWire(BigInt(limit)),
  )
  return encodeMessage([FORMAT_VERSION, definition.createdBy, definition.createdAtMs, ...limits])
}

/** Returns undefined for the capacity of an earlier definition, and for a format that this version does not know. */
export function decodeCapacity(value: Uint8Array, definition: Creation): StorageCapacity | undefined {
  const [format, createdBy, createdAtMs, items, kinds, perKind] = decodeTuple(value)
  if (format !== FORMAT_VERSION) return undefined
  if (createdBy !== definition.createdBy || createdAtMs !== definition.createdAtMs) return undefined
  const read = (limit: WireValue | undefined) =>
    limit === null ? undefined : expectBigint(limit, 'capacity')
  return capacityOf(read(items), read(kinds), read(perKind))
}
