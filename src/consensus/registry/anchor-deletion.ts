import { encodeMessage } from '../../base/codec/encode.js'
import { ConflictError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { firstFew } from '../../base/util/first-few.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'
import type { Anchor } from './anchor.js'
import type { Plan } from './attempts.js'
import { containerTransferOf, removeContainerTransfer } from './container-transfer.js'
import {
  anchorKey,
  containerOfAnchorKey,
  DELETION_KEY,
  lastSegment,
  linksKey,
  ownerKey,
  positionKey,
  storageKey,
  transferAtKey,
  transfersAtPrefix,
} from './keys.js'
import { type Transfer, transferOf } from './transfer.js'
import { CONTAINER_TRANSFERS, TRANSFERS } from './transfer-records.js'
import { NO_VALUE, put, remove } from './values.js'

/** Transfers removed per step of a cascading deletion. This many always fit into one transaction, with their tombstones. */
export const CASCADE_BATCH = 20

interface Parts {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock'>
  readonly serverId: string
}

export interface Deletion extends Plan {
  /** Whether this step also deletes the anchor itself. */
  readonly last: boolean
}

/**
 * Plans a deletion, or one step of a cascading deletion. Every transaction that creates or deletes a transfer also
 * writes the links key of both its anchors. Comparing that key's revision therefore proves that the list of
 * transfers is complete, and that no transfer appeared during the deletion.
 * @throws ConflictError when the anchor has transfers and `cascade` is false
 */
export function prepareDeletion(parts: Parts, anchor: Anchor, cascade: boolean): Deletion {
  const { store } = parts
  const { id, world, position, storage } = anchor
  const idsUnder = (prefix: string) => store.list(prefix).map(({ key }) => lastSegment(key))
  const betweenAnchors = idsUnder(transfersAtPrefix(id))
  const transfers = [...betweenAnchors, ...idsUnder(containerOfAnchorKey(id, ''))]
  if (transfers.length > 0 && !cascade)
    throw new ConflictError(`anchor ${id} is in use by transfers: ${firstFew(transfers)}`)
  const last = transfers.length <= CASCADE_BATCH
  const operations = [putDeletion(parts)]
  const unmoved: Comparison[] = []
  for (const [index, transfer] of transfers.slice(0, CASCADE_BATCH).entries()) {
    const isBetweenAnchors = index < betweenAnchors.length
    const stored = (isBetweenAnchors ? TRANSFERS : CONTAINER_TRANSFERS).find(store, transfer)!
    if (isBetweenAnchors) operations.push(...removeTransfer(transferOf(stored), stored.key))
    else operations.push(...removeContainerTransfer(containerTransferOf(stored), stored.key))
    // A first stock level moves the record to another key without touching the links key.
    unmoved.push({ key: stored.key, target: 'exists', exists: true })
  }
  if (last) {
    operations.push(remove(anchorKey(id)), remove(positionKey(world, position)))
    operations.push(remove(storageKey(storage, id)), remove(linksKey(id)))
  }
  return {
    comparisons: [
      { key: anchorKey(id), target: 'mod-revision', operator: '=', operand: anchor.version },
      {
        key: linksKey(id),
        target: 'mod-revision',
        operator: '=',
        operand: store.get(linksKey(id))?.modRevision ?? 0,
      },
      ...unmoved,
    ],
    operations: oncePerKey(operations),
    last,
  }
}

/** Returns the operations that delete all keys of a transfer and touch the links keys of its two anchors. */
export function removeTransfer({ id, from, to }: Transfer, key: string): Operation[] {
  return [
    remove(key),
    remove(transferAtKey(from, id)),
    remove(transferAtKey(to, id)),
    remove(ownerKey(id)),
    put(linksKey(from), NO_VALUE),
    put(linksKey(to), NO_VALUE),
  ]
}

/**
 * A transaction may name each key only once. The last operation on a key wins, which is the anchor's own deletion.
 */
function oncePerKey(operations: readonly Operation[]): Operation[] {
  const byKey = new Map<string, Operation>()
  for (const operation of operations) if ('key' in operation) byKey.set(operation.key, operation)
  return [...byKey.values()]
}

/** Records who performs a deletion and when, at the same revision, because a deleted key carries no such data. */
export function putDeletion({ serverId, environment }: Parts): Operation {
  return put(DELETION_KEY, encodeMessage([serverId, Math.floor(environment.clock.wallMs())]))
}
