import { hashString } from '../../base/util/text-hash.js'

export const WAITER_PREFIX = 'lock/'

/** The prefix of a lock's waiters. Each waiter is a key attached to its server's lease. */
export function lockPrefix(lock: string): string {
  return `${WAITER_PREFIX}${lock.replace(/[%/]/g, (character) => (character === '%' ? '%25' : '%2F'))}/`
}

/** See `LockGates`. */
export function gateKey(lease: number): string {
  return `lock-gate/${lease}`
}

export const INTENT_PREFIX = 'lock-intent/'

/** The intent of a waiter; see lock-records.ts. */
export function intentKey(waiterKey: string): string {
  return INTENT_PREFIX + waiterKey.slice(WAITER_PREFIX.length)
}

export const DOUBT_PREFIX = 'lock-doubt/'

/** The doubt about what a replica wrote under a lock; see lock-records.ts. */
export function doubtKey(lock: string, replica: string): string {
  return DOUBT_PREFIX + lockPrefix(lock).slice(WAITER_PREFIX.length) + replica
}

export function waiterOfIntent(key: string): string {
  return WAITER_PREFIX + key.slice(INTENT_PREFIX.length)
}

/**
 * Lock names are unbounded, so locks share this many sets of positions, chosen by hash. A holder may thus wait for
 * writes that were made under another lock, which is harmless unless their server is cut off.
 */
export const LOCK_POSITION_SETS = 64

/** The prefix of the positions that the holders of a lock have left. */
export function positionPrefix(lock: string): string {
  return `lock-position/${(hashString(0, lock) >>> 0) % LOCK_POSITION_SETS}/`
}
