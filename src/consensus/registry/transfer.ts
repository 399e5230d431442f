import { expectArray, expectBoolean, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { MAX_ITEM_KEY_LENGTH } from '../../base/model/items/item-key.js'
import { checkEntityId, decodeEntity, decodePayload, type Entity, type StoredEntity } from './entity.js'
import {
  checkItemPatterns,
  type ItemPattern,
  MAX_ITEM_PATTERNS,
  patternFromWire,
  patternsToWire,
} from './item-patterns.js'
import { lastSegment } from './keys.js'
import { checkMetadata, type Metadata, metadataFromWire, metadataToWire } from './metadata.js'

/** The fields of a transfer that the application sets. */
export interface TransferContent {
  /** Id of the anchor whose storage items are taken from. */
  readonly from: string
  /** Id of the anchor whose storage they are put into. */
  readonly to: string
  /** Which items it moves. */
  readonly items: readonly ItemPattern[]
  /** The maximum number of items moved per second. */
  readonly rate: number
  /** How many of each kind it leaves in the source. Absent if it takes everything. */
  readonly leaveInStorage?: number
  /** While false, the transfer moves nothing. */
  readonly enabled: boolean
  /** Application-defined data. Empty by default. */
  readonly metadata: Metadata
}

/**
 * A link that moves items from one storage to another; its owner runs it (`TransferOwnership`). Both anchors exist as
 * long as it does. If both open the same storage it moves nothing.
 */
export interface Transfer extends Entity, TransferContent {}

export const DEFAULT_TRANSFER_RATE = 64
export const MAX_TRANSFER_RATE = 1_000_000_000
const MAX_ID_LENGTH = 36

/** @throws InvalidArgumentError */
export function checkTransferContent(
  given: {
    readonly from: unknown
    readonly to: unknown
    readonly items: unknown
    readonly rate?: unknown
    readonly leaveInStorage?: unknown
    readonly enabled?: unknown
    readonly metadata?: unknown
  },
  itemNamespace?: string,
): TransferContent {
  const { items, metadata } = given
  const from = checkEntityId(given.from, 'from')
  const to = checkEntityId(given.to, 'to')
  if (from === to) throw new InvalidArgumentError('a transfer from an anchor to itself would move nothing')
  return {
    from,
    to,
    items: checkItemPatterns(items, itemNamespace),
    ...checkPace(given),
    ...checkStockLevel('leaveInStorage', given.leaveInStorage),
    metadata: checkMetadata(metadata),
  }
}

/** Checks the fields that both kinds of transfers have, and fills in their defaults. @throws InvalidArgumentError */
export function checkPace(given: {
  readonly rate?: unknown
  readonly enabled?: unknown
}): Pick<TransferContent, 'rate' | 'enabled'> {
  const { rate = DEFAULT_TRANSFER_RATE, enabled = true } = given
  if (!Number.isInteger(rate) || (rate as number) < 1 || (rate as number) > MAX_TRANSFER_RATE) {
    throw new InvalidArgumentError(`rate: a whole number of items per second, 1 to ${MAX_TRANSFER_RATE}`)
  }
  if (typeof enabled !== 'boolean') throw new InvalidArgumentError('enabled: true or false expected')
  return { rate: rate as number, enabled }
}

type StockLevel = 'keepInContainer' | 'leaveInStorage'

/** Returns the field if it is set. @throws InvalidArgumentError */
export function checkStockLevel(name: StockLevel, given: unknown): { [Name in StockLevel]?: number } {
  if (given === undefined || given === null) return {}
  if (Number.isSafeInteger(given) && (given as number) >= 0) return { [name]: given }
  throw new InvalidArgumentError(`${name}: a whole number of items, 0 or more, or null for none`)
}

/** @throws FrameError */
export function stockLevelFromWire(name: StockLevel, stored: unknown): { [Name in StockLevel]?: number } {
  return stored === undefined || stored === null ? {} : { [name]: expectUint(stored, `transfer.${name}`) }
}

export function transferContentToWire(content: TransferContent): WireValue {
  const { from, to, items, rate, enabled, metadata, leaveInStorage } = content
  const stock = leaveInStorage === undefined ? [] : [leaveInStorage]
  return [from, to, patternsToWire(items), rate, enabled, metadataToWire(metadata), ...stock]
}

function transferFrom({ entity, content }: { entity: Entity; content: WireValue | undefined }): Transfer {
  const [from, to, items, rate, enabled, metadata, leave] = expectTuple(content, 6, 'transfer')
  const patterns = expectArray(items, MAX_ITEM_PATTERNS, 'transfer.items')
  return Object.freeze({
    ...entity,
    from: expectString(from, MAX_ID_LENGTH, 'transfer.from'),
    to: expectString(to, MAX_ID_LENGTH, 'transfer.to'),
    items: Object.freeze(
      patterns.map((pattern) =>
        patternFromWire(expectString(pattern, MAX_ITEM_KEY_LENGTH + 1, 'transfer.items')),
      ),
    ),
    rate: expectUint(rate, 'transfer.rate', MAX_TRANSFER_RATE),
    ...stockLevelFromWire('leaveInStorage', leave),
    enabled: expectBoolean(enabled, 'transfer.enabled'),
    metadata: metadataFromWire(metadata),
  })
}

/** Decodes a transfer from its entry in the strong keys. @throws FrameError */
export function transferOf({ key, modRevision, value }: StoredEntity): Transfer {
  return transferFrom(decodeEntity(lastSegment(key), modRevision, value))
}

/** The transfer that a TRANSFER_* event describes, from its payload. @throws FrameError */
export function decodeTransfer(payload: Uint8Array): Transfer {
  return transferFrom(decodePayload(payload))
}
