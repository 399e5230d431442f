/**
 * The key of a large item holds only a hash, and the mesh frees the item's data once no storage has it. A withdrawal's line
 * therefore carries that data, so that a rollback can give the item back for as long as the line exists.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib'
import {
  definitionHash,
  hashOfDefinition,
  LARGE_KEY_ENDING,
  MAX_ITEM_BYTES,
} from '../../base/model/items/large-item.js'

/** Returns a definition in the form that a line holds. */
export function packDefinition(definition: Uint8Array): string {
  return deflateRawSync(definition).toString('base64')
}

/** The inverse of `unpackItem`. Undefined unless the item is large. */
export function packItem(key: string, text: string): string | undefined {
  if (definitionHash(key) === undefined) return undefined
  return packDefinition(Buffer.from(text.slice(key.length - LARGE_KEY_ENDING)))
}

/** The whole text of a large item. Undefined unless the packed definition is the one that the key names. */
export function unpackItem(key: string, packed: string): string | undefined {
  let definition: Buffer
  try {
    definition = inflateRawSync(Buffer.from(packed, 'base64'), { maxOutputLength: MAX_ITEM_BYTES })
  } catch {
    return undefined
  }
  if (hashOfDefinition(definition) !== definitionHash(key)) return undefined
  return key.slice(0, -LARGE_KEY_ENDING) + definition.toString()
}
