import { canonicalItemKey, formerItemKeys, mayNeedNormalising } from './item-key.js'
import { definitionHash } from './large-item.js'

/** The first version named the game's own components in full: `{"minecraft:damage":5}`. */
const FULL_NAME = /"minecraft:[^"\\]*":/

/** A cheap test for keys that an earlier version may have written. It is also true for some current keys. */
export function isInFormerNotation(key: string): boolean {
  if (!key.endsWith('}')) return false
  return (key.includes('"minecraft:') && FULL_NAME.test(key)) || mayNeedNormalising(key)
}

/**
 * Converts a key of an earlier version to the current notation. Any other key is returned unchanged, and so is one that
 * would become a hash, because no server holds the definition behind that hash.
 */
export function inPresentNotation(key: string): string {
  if (!isInFormerNotation(key)) return key
  const present = readable(() => canonicalItemKey(key), key)
  return definitionHash(present) === undefined ? present : key
}

/** Returns the other keys that `inPresentNotation` maps to this one, as far as they can be derived from it. */
export function inFormerNotations(key: string): readonly string[] {
  if (!key.endsWith('}')) return []
  return readable(() => formerItemKeys(key), []).filter(
    (former) => former !== key && inPresentNotation(former) === key,
  )
}

/** A later version may have written a key that this one cannot parse. */
function readable<T>(read: () => T, otherwise: T): T {
  try {
    return read()
  } catch {
    return otherwise
  }
}
