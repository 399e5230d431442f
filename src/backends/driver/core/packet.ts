import { encodeMessage } from '../../../base/codec/encode.js'
import {
  expectBoolean,
  expectBytes,
  expectBytesOf,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { MAX_MESSAGE_BYTES } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH } from '../../../base/model/identity.js'

/** A part of a message, or the end of all of them. They are numbered from 1 on, and arrive in this order. */
export type Numbered =
  | { readonly kind: 'part'; readonly number: number; readonly more: boolean; readonly bytes: Uint8Array }
  | { readonly kind: 'end'; readonly number: number }

/** What two servers say to each other over a backend that may lose, double and reorder it. */
export type Packet =
  /** The dialler's opening packet, and the response to it. */
  | { readonly kind: 'open' | 'accept'; readonly publicKey: Uint8Array; readonly nonce: Uint8Array }
  | Numbered
  /** All numbers up to this one have been delivered. */
  | { readonly kind: 'received'; readonly upTo: number }
  /** The sender knows of no such conversation, or has given it up. */
  | { readonly kind: 'reset' }

export interface Envelope {
  readonly from: string
  /** A random id chosen by the dialler. */
  readonly conversation: Uint8Array
  readonly packet: Packet
  /** With the first part of a conversation, the hash of the handshake as its sender knows it. Version 0.10.0 neither sends nor reads it. */
  readonly handshake?: Uint8Array | undefined
}

export const CONVERSATION_ID_BYTES = 16
export const NONCE_BYTES = 16
const PUBLIC_KEY_BYTES = 32
const HANDSHAKE_BYTES = 32
/** The position of `handshake`, which follows the fields of a part. */
const HANDSHAKE_AT = 7
const FORMAT = 1
const KINDS = ['open', 'accept', 'part', 'end', 'received', 'reset'] as const

export function encodeEnvelope({ from, conversation, handshake, packet }: Envelope): Uint8Array {
  const fields = [FORMAT, from, conversation, KINDS.indexOf(packet.kind), ...fieldsOf(packet)]
  return encodeMessage(handshake ? [...fields, handshake] : fields)
}

function fieldsOf(packet: Packet): (number | boolean | Uint8Array)[] {
  switch (packet.kind) {
    case 'open':
    case 'accept':
      return [packet.publicKey, packet.nonce]
    case 'part':
      return [packet.number, packet.more, packet.bytes]
    case 'end':
      return [packet.number]
    case 'received':
      return [packet.upTo]
    case 'reset':
      return []
  }
}

/** @throws FrameError */
export function decodeEnvelope(bytes: Uint8Array): Envelope {
  const fields = expectTuple(decodeTuple(bytes), 4, 'envelope')
  if (fields[0] !== FORMAT) throw new FrameError('envelope: of another version')
  const kind = KINDS[expectUint(fields[3], 'envelope.kind')]
  return {
    from: expectString(fields[1], MAX_SERVER_ID_LENGTH, 'envelope.from'),
    conversation: expectBytesOf(fields[2], CONVERSATION_ID_BYTES, 'envelope.conversation'),
    packet: packetOf(kind, fields.slice(4)),
    handshake:
      fields.length > HANDSHAKE_AT
        ? expectBytesOf(fields[HANDSHAKE_AT], HANDSHAKE_BYTES, 'envelope.handshake')
        : undefined,
  }
}

function packetOf(kind: (typeof KINDS)[number] | undefined, fields: readonly unknown[]): Packet {
  switch (kind) {
    case 'open':
    case 'accept':
      return {
        kind,
        publicKey: expectBytesOf(fields[0], PUBLIC_KEY_BYTES, 'packet.public_key'),
        nonce: expectBytesOf(fields[1], NONCE_BYTES, 'packet.nonce'),
      }
    case 'part':
      return {
        kind,
        number: expectUint(fields[0], 'packet.number'),
        more: expectBoolean(fields[1], 'packet.more'),
        bytes: expectBytes(fields[2], MAX_MESSAGE_BYTES, 'packet.bytes'),
      }
    case 'end':
      return { kind, number: expectUint(fields[0], 'packet.number') }
    case 'received':
      return { kind, upTo: expectUint(fields[0], 'packet.up_to') }
    case 'reset':
      return { kind }
    case undefined:
      throw new FrameError('envelope: unknown kind')
  }
}
