import * as v from 'valibot'
import { SiloMeshError } from '../base/model/errors.js'
import type { SyncEvent } from '../base/model/event.js'
import { decodeAnchor } from '../consensus/registry/anchor.js'
import { decodeContainerTransfer } from '../consensus/registry/container-transfer.js'
import { decodeTransfer } from '../consensus/registry/transfer.js'
import { readStorageEvent } from '../items/events/storage-event.js'
import type { WithdrawalCase } from '../items/withdrawals/withdrawal.js'
import type { MeshNode } from '../node/mesh-node.js'
import { base64, quantity, toBase64 } from './fields.js'
import { itemOutput, writeItem } from './item-json.js'
import { compensationOutput, describeCompensation } from './operations/storage.js'

/** The type of the event that reports a compensation. An embedded game gets `compensated` from the node instead. */
export const COMPENSATED = 'WITHDRAWAL_COMPENSATED'

/**
 * Begins the types of the events of container transfers. Only games get them, since they have to run those transfers. They
 * are types of their own, because the readers of TRANSFER_* events expect a transfer between two anchors.
 */
export const CONTAINER = 'CONTAINER_'

/** An event of the mesh, or a compensation in the same form. */
export interface FeedEvent extends Omit<SyncEvent, 'type'> {
  readonly type: SyncEvent['type'] | typeof COMPENSATED | `${typeof CONTAINER}${string}`
  readonly withdrawal?: WithdrawalCase
}

export const eventOutput = v.object({
  eventId: v.string(),
  type: v.string(),
  entityType: v.string(),
  entityId: v.string(),
  origin: v.string(),
  timestampMs: v.number(),
  vectorClock: v.record(v.string(), v.number()),
  world: v.optional(v.string()),
  payload: base64,
  change: v.optional(v.object({ item: itemOutput, amount: quantity, quantity })),
  entity: v.optional(
    v.pipe(v.unknown(), v.description('The anchor or transfer, as its operations return it.')),
  ),
  withdrawal: v.optional(compensationOutput),
})

type EventOutput = v.InferOutput<typeof eventOutput>

/** Describes an event with its payload decoded, so that a game needs no parser for the node's own payloads. */
export function describeEvent({ withdrawal, ...event }: FeedEvent, node: MeshNode): EventOutput {
  const details = withdrawal ? { withdrawal: describeCompensation(withdrawal, node) } : decode(event, node)
  return { ...event, payload: toBase64(event.payload), ...details }
}

function decode({ payload, type }: FeedEvent, node: MeshNode): Partial<EventOutput> {
  try {
    if (type.startsWith('ANCHOR_')) return { entity: decodeAnchor(payload) }
    if (type.startsWith('TRANSFER_')) return { entity: decodeTransfer(payload) }
    if (type.startsWith(CONTAINER)) return { entity: decodeContainerTransfer(payload) }
    if (type !== 'STORAGE_DEPOSIT' && type !== 'STORAGE_WITHDRAW') return {}
    const { amount, item, quantity } = readStorageEvent({ payload })
    return { change: { item: writeItem(item, node), amount: String(amount), quantity: String(quantity) } }
  } catch (error) {
    // A later version may have written the entity.
    if (error instanceof SiloMeshError) return {}
    throw error
  }
}
