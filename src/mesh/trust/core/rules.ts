import { sameBytes } from '../../../base/util/same-bytes.js'
import type { Binding, InviteEntry, Rotation } from './entries.js'

/** Whether a token still lets a server join, or why not. */
export type InviteState = 'open' | 'used-up' | 'expired' | 'revoked'

export function stateOfInvite({ expiresAtMs, isRevoked, usesLeft }: InviteEntry, nowMs: number): InviteState {
  if (isRevoked) return 'revoked'
  if (usesLeft === 0) return 'used-up'
  return nowMs >= expiresAtMs ? 'expired' : 'open'
}

/** Whether a server may link by its key alone, without the present secret (invariant Y1). */
export function isKnownKey(
  publicKey: Uint8Array,
  binding: Binding | undefined,
  rotation: Rotation | undefined,
): boolean {
  if (binding && sameBytes(binding.publicKey, publicKey)) return true
  return rotation?.unbound.some((key) => sameBytes(key, publicKey)) ?? false
}

/**
 * Whether the remaining voters form a majority. They must, because a removed server loses its links at once and
 * cannot vote for its own removal.
 */
export function keepsMajority(voters: readonly string[], removed: readonly string[]): boolean {
  return 2 * voters.filter((voter) => !removed.includes(voter)).length > voters.length
}
