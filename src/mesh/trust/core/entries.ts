import { encodeMessage } from '../../../base/codec/encode.js'
import * as field from '../../../base/codec/fields.js'
import { record } from '../../../base/codec/layouts.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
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

/** The last rotation of the mesh secret. The secret itself is never in the strong keys. */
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

export const ROLE = field.choice('role', SERVER_ROLES)

const BINDING = record<Binding>('binding', {
  role: ROLE,
  publicKey: field.fixedBytes('binding.public_key', KEY_BYTES),
  isOnlyInvited: field.TRAILING_FLAG,
})

const ROTATION = record<Rotation>('rotation', {
  generation: field.uint('rotation.generation'),
  fingerprint: field.fixedBytes('rotation.fingerprint', KEY_BYTES),
  unbound: field.list(
    'rotation.unbound',
    MAX_UNBOUND_KEYS,
    field.fixedBytes('rotation.public_key', KEY_BYTES),
  ),
})

const INVITE = record<InviteEntry>('invite', {
  role: ROLE,
  fingerprint: field.fixedBytes('invite.fingerprint', KEY_BYTES),
  usesLeft: field.uint('invite.uses_left'),
  expiresAtMs: field.uint('invite.expires_at_ms'),
  by: field.string('invite.by', MAX_SERVER_ID_LENGTH),
  isRevoked: field.boolean('invite.is_revoked'),
})

export function encodeBinding(binding: Binding): Uint8Array {
  return encodeMessage(BINDING.write(binding))
}

/** @throws FrameError */
export function decodeBinding(value: Uint8Array): Binding {
  return BINDING.read(decodeTuple(value))
}

/** Recognises the binding of a voter by its first bytes: the head of a pair, and the role 0. */
export function isBindingOfVoter(value: Uint8Array): boolean {
  return value[0] === 0x82 && value[1] === 0
}

export function encodeRotation(rotation: Rotation): Uint8Array {
  return encodeMessage(ROTATION.write(rotation))
}

/** @throws FrameError */
export function decodeRotation(value: Uint8Array): Rotation {
  return ROTATION.read(decodeTuple(value))
}

export function encodeInvite(invite: InviteEntry): Uint8Array {
  return encodeMessage(INVITE.write(invite))
}

/** @throws FrameError */
export function decodeInvite(value: Uint8Array): InviteEntry {
  return INVITE.read(decodeTuple(value))
}
