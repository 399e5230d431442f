import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBytes, expectBytesOf, expectString } from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { checkServerId } from '../../../base/model/checks.js'
import { FrameError, JOIN_REFUSALS, type JoinRefusal } from '../../../base/model/errors.js'
import { KEY_BYTES, ROLE, type ServerRole } from './entries.js'
import { generationsFromWire, generationsToWire, type MeshSecrets } from './secrets.js'

/** What a server with a token sends instead of a hello. */
export interface JoinRequest {
  readonly serverId: string
  readonly proof: Uint8Array
}

export interface Welcome {
  readonly role: ServerRole
  readonly secrets: MeshSecrets
  /** The options that the new server inherits, as JSON. */
  readonly settings?: string | undefined
}

export type JoinAnswer = Welcome | { readonly refusal: JoinRefusal }

/** These values continue the message kinds of the hello exchange. */
export const KIND_JOIN = 3
const KIND_WELCOME = 4
const KIND_JOIN_REFUSED = 5
const MAX_SECRET_BYTES = 2048

export function encodeJoinRequest({ proof, serverId }: JoinRequest): Uint8Array {
  return encodeMessage([KIND_JOIN, serverId, proof])
}

/** @throws FrameError */
export function joinRequestFromTuple([, serverId, proof]: WireTuple): JoinRequest {
  try {
    return { serverId: checkServerId(serverId), proof: expectBytesOf(proof, KEY_BYTES, 'join.proof') }
  } catch {
    // Omit the cause, which would echo text from an unauthenticated peer.
    throw new FrameError('join: a server id and a proof expected')
  }
}

export function encodeJoinAnswer(answer: JoinAnswer): Uint8Array {
  if ('refusal' in answer) return encodeMessage([KIND_JOIN_REFUSED, answer.refusal])
  const { first, rotated } = answer.secrets
  const settings = answer.settings === undefined ? [] : [answer.settings]
  return encodeMessage([
    KIND_WELCOME,
    ROLE.write(answer.role),
    first,
    generationsToWire(rotated),
    ...settings,
  ])
}

/** @throws FrameError */
export function decodeJoinAnswer(bytes: Uint8Array): JoinAnswer {
  const [kind, said, first, rotated, settings] = decodeTuple(bytes)
  if (kind === KIND_WELCOME) {
    const secrets = {
      first: expectBytes(first, MAX_SECRET_BYTES, 'welcome.secret'),
      rotated: generationsFromWire(rotated),
    }
    return { role: ROLE.read(said), secrets, ...(typeof settings === 'string' && { settings }) }
  }
  const refusal = expectString(said, 32, 'join.refusal')
  if (kind !== KIND_JOIN_REFUSED || !Object.hasOwn(JOIN_REFUSALS, refusal))
    throw new FrameError('not an answer to a token')
  return { refusal: refusal as JoinRefusal }
}
