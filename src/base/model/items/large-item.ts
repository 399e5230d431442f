import { contentHash } from '../../util/content-hash.js'

/**
 * A *large item* is one whose text is too long for a key. Its key consists of the id and a hash of the data, as in
 * `minecraft:shulker_box#<hash>`. The text of the data is called the *definition*, and every server that has a cell
 * of the item holds it (see definitions.ts in src/state). The hash excludes the id, so that it survives a rename.
 */

/**
 * The longest canonical text of an item, in bytes of UTF-8. It includes the id, so a definition is slightly shorter.
 */
export const MAX_ITEM_BYTES = 262_144

/** The number of hexadecimal digits. With 160 bits, a player needs about 2^80 attempts to craft a collision. */
export const DEFINITION_HASH_LENGTH = 40

/** The number of characters that follow the id in the key of a large item. */
export const LARGE_KEY_ENDING = 1 + DEFINITION_HASH_LENGTH

const MARK = 0x23
const HASH = /^[0-9a-f]+$/

/** Returns the hash that identifies a definition. */
export function hashOfDefinition(text: string | Uint8Array): string {
  return contentHash(text).slice(0, DEFINITION_HASH_LENGTH)
}

/**
 * Returns the hash in the key of a large item, or undefined for any other key. It runs for every cell that arrives,
 * so it first checks a single character, which rules out nearly all keys.
 */
export function definitionHash(key: string): string | undefined {
  if (key.charCodeAt(key.length - LARGE_KEY_ENDING) !== MARK) return undefined
  const hash = key.slice(-DEFINITION_HASH_LENGTH)
  return HASH.test(hash) ? hash : undefined
}
