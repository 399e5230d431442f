import { FrameError } from '../../base/model/errors.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { anchorOf } from './anchor.js'
import type { Entity } from './entity.js'
import { ANCHOR_PREFIX } from './keys.js'
import { transferOf } from './transfer.js'
import { TRANSFERS } from './transfer-records.js'

/**
 * Converts a strong key's entry to readable JSON with snake_case names. Anchors and transfers show their
 * fields, and all other entries show their key and value.
 */
export function describeEntry(entry: KeyValue): Readonly<Record<string, unknown>> {
  try {
    if (entry.key.startsWith(ANCHOR_PREFIX)) {
      const { storage, ownWorld, world, position, metadata, ...entity } = anchorOf(entry)
      const content = { storage, own_world: ownWorld, world, position, metadata }
      return { type: 'anchor', ...authorship(entity), ...content }
    }
    if (entry.key.startsWith(TRANSFERS.stem)) {
      const { from, to, items, rate, enabled, metadata, leaveInStorage, ...entity } = transferOf(entry)
      const stock = leaveInStorage !== undefined && { leave_in_storage: leaveInStorage }
      return { type: 'transfer', ...authorship(entity), from, to, items, rate, enabled, metadata, ...stock }
    }
  } catch (error) {
    // A later version wrote this entry, so fall back to its raw bytes.
    if (!(error instanceof FrameError)) throw error
  }
  const { key, value, modRevision } = entry
  return { type: 'key', key, value_base64: Buffer.from(value).toString('base64'), version: modRevision }
}

function authorship({ id, version, createdBy, createdAtMs, updatedBy, updatedAtMs }: Entity) {
  return {
    id,
    version,
    created_by: createdBy,
    created_at_ms: createdAtMs,
    updated_by: updatedBy,
    updated_at_ms: updatedAtMs,
  }
}
