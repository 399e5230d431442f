/** The prefix of a lock's waiters. Each waiter is a key attached to its server's lease. */
export function lockPrefix(lock: string): string {
  return `lock/${lock.replace(/[%/]/g, (character) => (character === '%' ? '%25' : '%2F'))}/`
}

/** See `LockGates`. */
export function gateKey(lease: number): string {
  return `lock-gate/${lease}`
}
