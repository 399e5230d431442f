import { FrameError } from '../../base/model/errors.js'
import type { SyncEvent } from '../../base/model/event.js'
import { serverOfReplica } from '../../base/model/identity.js'
import { nameBasedUuid } from '../../base/util/uuid.js'
import type { StorageChange } from './core/storage-changes.js'

/**
 * The content of a STORAGE_DEPOSIT or STORAGE_WITHDRAW event. The event's `entityId` is the storage id.
 * Such events are ordered among themselves, but not relative to published ones. A server that catches up may get a
 * whole day's deposits as one, and a rename as a withdrawal and an equal deposit.
 */
export interface StorageEventContent {
  /** Key of the item, under its present id. */
  readonly item: string
  /** How many were put in or taken out. */
  readonly amount: bigint
  /**
   * The resulting quantity, according to the durable writes known to the emitting server. It is negative while that
   * server lacks other servers' deposits. After a STORAGE_SYNC_FULL, use it to work out what was missed.
   */
  readonly quantity: bigint
  /** The part of `amount` that was returned by compensated withdrawals. Always 0 for a STORAGE_WITHDRAW. */
  readonly compensated: bigint
}

/** The events of one change: what was put in, and what was taken out. */
export function storageEventsOf(
  change: StorageChange,
  { atMs, world }: { readonly atMs: number; readonly world: string | undefined },
): SyncEvent[] {
  const { compensated, deposited, item, number, quantity, storage, withdrawn, writer } = change
  const events: SyncEvent[] = []
  const add = (type: 'STORAGE_DEPOSIT' | 'STORAGE_WITHDRAW', content: object) => {
    const payload = JSON.stringify({ item, ...content, quantity: String(quantity) })
    events.push({
      eventId: nameBasedUuid(JSON.stringify([type, world, writer, number, storage, item, content])),
      type,
      entityType: 'storage',
      entityId: storage,
      origin: serverOfReplica(writer),
      timestampMs: atMs,
      vectorClock: { [writer]: number },
      payload: Buffer.from(payload),
      world,
    })
  }
  const back = compensated === 0 ? {} : { compensated: String(compensated) }
  if (deposited > 0) add('STORAGE_DEPOSIT', { amount: String(deposited), ...back })
  if (withdrawn > 0) add('STORAGE_WITHDRAW', { amount: String(withdrawn) })
  return events
}

const AMOUNT = /^-?\d{1,200}$/

/**
 * Reads the payload of a STORAGE_DEPOSIT or a STORAGE_WITHDRAW: JSON with the item and amounts as decimal texts.
 * @throws FrameError for the payload of another event
 */
export function readStorageEvent({ payload }: Pick<SyncEvent, 'payload'>): StorageEventContent {
  const { item, amount, compensated = '0', quantity } = parse(payload)
  if (typeof item !== 'string' || !isAmount(amount) || !isAmount(compensated) || !isAmount(quantity))
    throw new FrameError('not the payload of a STORAGE_DEPOSIT or a STORAGE_WITHDRAW')
  return { item, amount: BigInt(amount), compensated: BigInt(compensated), quantity: BigInt(quantity) }
}

function isAmount(value: unknown): value is string {
  return typeof value === 'string' && AMOUNT.test(value)
}

function parse(payload: Uint8Array): { readonly [name: string]: unknown } {
  try {
    return Object(JSON.parse(Buffer.from(payload).toString()))
  } catch {
    return {}
  }
}
