import { hasOtherEncoding } from './item-id.js'
import { canonicalItemKey, mayNeedNormalising } from './item-key.js'
import { definitionHash } from './large-item.js'

/** The first version named the game's own components in full: `{"minecraft:damage":5}`. */
const FULL_NAME = /"minecraft:[^"\\]*":/

/** A cheap test for keys that an earlier version may have written. It is also true for some current keys. */
function isInFormerNotation(key: string): boolean {
  if (hasOtherEncoding(key)) return true
  if (!key.endsWith('}')) return false
  return (key.includes('"minecraft:') && FULL_NAME.test(key)) || mayNeedNormalising(key)
}

/**
 * Converts a key of an earlier version to the current notation. Any other key is returned unchanged, and so is one that
 * would become a hash, because no server holds the definition behind that hash.
 */
export function inPresentNotation(key: string): string {
  if (!isInFormerNotation(key)) return key
  const present = canonicalIfReadable(key)
  return definitionHash(present) === definitionHash(key) ? present : key
}

/** A later version may have written a key that this one cannot parse. */
function canonicalIfReadable(key: string): string {
  try {
    return canonicalItemKey(key)
  } catch {
    return key
  }
}

const NONE: readonly string[] = []

/**
 * An index of the stored keys that are in a former notation. One current key can have many former spellings, which
 * cannot all be derived from it, so a scan of the stored keys fills the index.
 */
export class FormerSpellings {
  /** The reverse of `formerKeys`, which changes with it. */
  private readonly presentKeys = new Map<string, string>()
  /**
   * The stored keys in an earlier notation, by their present key. One is removed when a scan of the entries no longer
   * meets it.
   */
  private readonly formerKeys = new Map<string, readonly string[]>()
  /** The indexed keys that the current scan has not met yet. The end of the scan removes them. */
  private unseen = new Set<string>()

  get isEmpty(): boolean {
    return this.presentKeys.size === 0
  }

  /** Returns the current spelling of an indexed key, and any other key unchanged. */
  present(key: string): string {
    return this.presentKeys.get(key) ?? key
  }

  former(key: string): readonly string[] {
    return this.formerKeys.get(key) ?? NONE
  }

  /** Records a stored key that the scan has met. */
  see(key: string): void {
    if (this.presentKeys.has(key)) {
      this.unseen.delete(key)
      return
    }
    const present = inPresentNotation(key)
    if (present === key) return
    this.presentKeys.set(key, present)
    this.formerKeys.set(present, [...this.former(present), key])
  }

  /** Ends a scan, and forgets the keys that are no longer stored. */
  sweep(): void {
    for (const key of this.unseen) {
      const present = this.present(key)
      const others = this.former(present).filter((each) => each !== key)
      if (others.length > 0) this.formerKeys.set(present, others)
      else this.formerKeys.delete(present)
      this.presentKeys.delete(key)
    }
    this.unseen = new Set(this.presentKeys.keys())
  }
}
