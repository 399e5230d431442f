import { NotFoundError, OverloadedError } from '../../base/model/errors.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import { INVITE_PREFIX } from '../../consensus/kv/group-keys.js'
import { change } from '../../consensus/registry/attempts.js'
import { put } from '../../consensus/registry/values.js'
import { encodeInvite, type InviteEntry, KEY_BYTES, type ServerRole } from './core/entries.js'
import { stateOfInvite } from './core/rules.js'
import { fingerprintOf } from './key-ring.js'
import type { TrustParts } from './trust-parts.js'

/** The most invites in the strong keys. At the limit, a new invite removes those that can no longer be used. */
export const MAX_INVITES = 100
const ID_BYTES = 6

export interface InviteTerms {
  readonly role: ServerRole
  readonly uses: number
  readonly ttlMs: number
}

/** A public id for an invite, which cannot be used to join. */
export function inviteIdOf(fingerprint: Uint8Array): string {
  return Buffer.from(fingerprint.subarray(0, ID_BYTES)).toString('hex')
}

/**
 * Creates an invite. The returned proof belongs in the token and is stored nowhere else.
 * @throws OverloadedError, and the errors of any strong write
 */
export async function createInvite(
  parts: TrustParts,
  { role, ttlMs, uses: usesLeft }: InviteTerms,
  options: StrongOptions,
): Promise<{ readonly entry: InviteEntry; readonly proof: Uint8Array }> {
  const { entries, environment, nowMs, serverId: by } = parts
  const proof = environment.random.bytes(KEY_BYTES)
  const fingerprint = fingerprintOf(proof)
  const entry = {
    fingerprint,
    role,
    usesLeft,
    expiresAtMs: Math.floor(nowMs() + ttlMs),
    by,
    isRevoked: false,
  }
  const id = inviteIdOf(fingerprint)
  await change(parts, `invite ${id}`, options, () => {
    const all = [...entries.invites()]
    const over =
      all.length < MAX_INVITES ? [] : all.filter(([, one]) => stateOfInvite(one, nowMs()) !== 'open')
    if (all.length - over.length >= MAX_INVITES)
      throw new OverloadedError(`${MAX_INVITES} invites are open: revoke some, or wait until they expire`)
    const removals = over
      .slice(0, MAX_INVITES)
      .map(([old]) => ({ kind: 'delete', key: INVITE_PREFIX + old }) as const)
    return { comparisons: [], operations: [...removals, put(INVITE_PREFIX + id, encodeInvite(entry))] }
  })
  return { entry, proof }
}

/**
 * Idempotent.
 * @throws NotFoundError, and the errors of any strong write
 */
export async function revokeInvite(parts: TrustParts, id: string, options: StrongOptions): Promise<void> {
  const { entries } = parts
  const key = INVITE_PREFIX + id
  await change(parts, `revocation of invite ${id}`, options, () => {
    const entry = entries.invites().get(id)
    if (!entry) throw new NotFoundError(`there is no invite ${id}: see \`silo-mesh invite list\``)
    if (entry.isRevoked) return undefined
    return {
      comparisons: [entries.unchanged(key)],
      operations: [put(key, encodeInvite({ ...entry, isRevoked: true }))],
    }
  })
}
