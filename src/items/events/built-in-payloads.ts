import { SiloMeshError } from '../../base/model/errors.js'
import type { SyncEventType } from '../../base/model/event.js'
import { decodeAnchor } from '../../consensus/registry/anchor.js'
import { decodeTransfer } from '../../consensus/registry/transfer.js'
import { readStorageEvent } from './storage-event.js'

/** Whether the function with which subscribers read events of this type accepts the payload. Other types may carry anything. */
export function fitsType(type: SyncEventType, payload: Uint8Array): boolean {
  try {
    if (type.startsWith('ANCHOR_')) decodeAnchor(payload)
    else if (type.startsWith('TRANSFER_')) decodeTransfer(payload)
    else if (type === 'STORAGE_DEPOSIT' || type === 'STORAGE_WITHDRAW') readStorageEvent({ payload })
    return true
  } catch (error) {
    if (error instanceof SiloMeshError) return false
    throw error
  }
}
