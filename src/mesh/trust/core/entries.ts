import { encodeMessage } from '../../../base/codec/encode.js'
import {
  expectArray,
  expectBoolean,
  expectBytesOf,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import type { WireValue } from '../../../base/codec/wire-value.js'
import { MAX_SERVER_ID_LENGTH } from '../../../base/model/identity.js'

/**
 * What a server may do. 'voter': everything, and it may get a vote in the strong group. 'member': everything, but it stays
 * a learner. 'observer': it reads, writes only its member cell, and counts in no level.
 */
export type ServerRole = 'voter' | 'member' | 'observer'
export const SERVER_ROLES = ['voter', 'member', 'observer'] as const satisfies readonly ServerRole[]

/** The key that owns a name. */
export interface Binding {
  readonly publicKey: Uint8Array
  readonly role: ServerRole
  /** An invitation made it, and the server has yet to reach the leader as a member. Versions before 0.6.0 omit it. */
  readonly isOnlyInvited?: boolean
}

/** The last rotation of the mesh secret. The secret itself is never in the strong store. */
export interface Rotation {
  /** Counts rotations, starting at 1. */
  readonly generation: number
  /** A hash of the secret. */
  readonly fingerprint: Uint8Array
  /** Keys of members that had no binding then, such as memory-only servers. They get the secret too. */
  readonly unbound: readonly Uint8Array[]
}

export interface InviteEntry {
  /** A hash of the proof in the token. */
  readonly fingerprint: Uint8Array
  readonly role: ServerRole
  readonly usesLeft: number
  readonly expiresAtMs: number
  readonly by: string
  readonly isRevoked: boolean
}

/** The length of public keys, hashes, proofs and rotated secrets. */
export const KEY_BYTES = 32
export const MAX_UNBOUND_KEYS = 1_024

export function encodeBinding({ isOnlyInvited, publicKey, role }: Binding): Uint8Array {
  return encodeMessage([SERVER_ROLES.indexOf(role), publicKey, ...(isOnlyInvited ? [true] : [])])
}

/** @throws FrameError */
export function decodeBinding(value: Uint8Array): Binding {
  const [role, publicKey, isOnlyInvited] = expectTuple(decodeTuple(value), 2, 'binding')
  return {
    role: roleFromWire(role),
    publicKey: expectBytesOf(publicKey, KEY_BYTES, 'binding.public_key'),
    ...(isOnlyInvited === true && { isOnlyInvited }),
  }
}

/** Recognises the binding of a voter by its first bytes: the head of a pair, and the role 0. */
export function isBindingOfVoter(value: Uint8Array): boolean {
  return value[0] === 0x82 && value[1] === 0
}

export function encodeRotation({ fingerprint, generation, unbound }: Rotation): Uint8Array {
  return encodeMessage([generation, fingerprint, [...unbound]])
}

/** @throws FrameError */
export function decodeRotation(value: Uint8Array): Rotation {
  const [generation, fingerprint, unbound] = expectTuple(decodeTuple(value), 3, 'rotation')
  return {
    generation: expectUint(generation, 'rotation.generation'),
    fingerprint: expectBytesOf(fingerprint, KEY_BYTES, 'rotation.fingerprint'),
    unbound: expectArray(unbound, MAX_UNBOUND_KEYS, 'rotation.unbound').map((key) =>
      expectBytesOf(key, KEY_BYTES, 'rotation.public_key'),
    ),
  }
}

export function encodeInvite(invite: InviteEntry): Uint8Array {
  const { by, expiresAtMs, fingerprint, isRevoked, role, usesLeft } = invite
  return encodeMessage([SERVER_ROLES.indexOf(role), fingerprint, usesLeft, expiresAtMs, by, isRevoked])
}

/** @throws FrameError */
export function decodeInvite(value: Uint8Array): InviteEntry {
  const fields = expectTuple(decodeTuple(value), 6, 'invite')
  return {
    role: roleFromWire(fields[0]),
    fingerprint: expectBytesOf(fields[1], KEY_BYTES, 'invite.fingerprint'),
    usesLeft: expectUint(fields[2], 'invite.uses_left'),
    expiresAtMs: expectUint(fields[3], 'invite.expires_at_ms'),
    by: expectString(fields[4], MAX_SERVER_ID_LENGTH, 'invite.by'),
    isRevoked: expectBoolean(fields[5], 'invite.is_revoked'),
  }
}

/** @throws FrameError */
export function roleFromWire(value: WireValue | undefined): ServerRole {
  return SERVER_ROLES[expectUint(value, 'role', SERVER_ROLES.length - 1)]!
}
