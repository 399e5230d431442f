import { encodeMessage } from '../../base/codec/encode.js'
import {
  expectArray,
  expectBytes,
  expectBytesOf,
  expectString,
  expectTuple,
  expectUint,
} from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { FrameError, type RefusalReason } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { VERSION } from '../../version.js'
import { type JoinRequest, joinRequestFromTuple, KIND_JOIN } from '../trust/core/join-messages.js'
import { generationsFromWire, generationsToWire, type OfGeneration } from '../trust/core/secrets.js'
import { PROOF_BYTES } from './proof.js'

/** What a server says of itself when a channel opens. */
export interface Hello {
  readonly minVersion: number
  readonly maxVersion: number
  readonly clusterId: string
  readonly serverId: string
  readonly replicaId: ReplicaId
  /** 32 hex digits. */
  readonly instanceId: string
  readonly features: readonly string[]
  readonly listenAddress: string
  /** Proofs of the rotated mesh secrets that it has. */
  readonly rotationProofs?: readonly OfGeneration[]
}

/** Why a link is refused. `detail` is human-readable. */
export interface Refusal {
  readonly reason: RefusalReason
  readonly detail: string
}

/** The messages of the hello exchange. Not frames: these come before any. */
export type HelloMessage =
  | { readonly kind: 'hello'; readonly hello: Uint8Array; readonly proof: Uint8Array }
  | { readonly kind: 'ready' }
  /** `serverId` names the refusing server. It is '' unless the peer has proven that it belongs to the mesh. */
  | ({ readonly kind: 'refusal'; readonly serverId: string } & Refusal)

/** Comes instead of a hello, from a server that has a token and no secret. */
export interface JoinMessage {
  readonly kind: 'join'
  readonly request: JoinRequest
}

/** The protocol version that this program speaks. */
export const PROTOCOL_VERSION = 6
/** The feature of a server that handles a routed envelope above `MAX_MESSAGE_BYTES`. Version 1.0.0 refuses a hello without it. */
export const LARGE_ENVELOPES_FEATURE = 'large-envelopes'
/** Names this release, so that a later one can tell whether they may share a mesh. Version 1.0.0 sends none. */
export const RELEASE_FEATURE = `release:${VERSION}`

const MAX_HELLO_MESSAGE_BYTES = 4096
const MAX_FEATURES = 32
export const MAX_FEATURE_LENGTH = 64
export const MAX_ADDRESS_LENGTH = 256
export const INSTANCE_ID_BYTES = 16
const MAX_REPLICA_ID_LENGTH = MAX_SERVER_ID_LENGTH + 65
const MAX_CLUSTER_ID_LENGTH = 64
export const MAX_DETAIL_LENGTH = 200
const MAGIC = 'silo-mesh'
const KIND_HELLO = 0
const KIND_READY = 1
const KIND_REFUSAL = 2

const REFUSAL_REASONS: ReadonlySet<string> = new Set<RefusalReason>([
  'wrong-secret',
  'wrong-cluster',
  'name-in-use',
  'self',
  'unsupported-version',
  'duplicate-link',
  'too-many-links',
  'malformed-hello',
  'hello-timeout',
  'stopping',
  'cut',
  'retired',
  'old-secret',
  'other-restore',
])

/**
 * Encodes the bytes that the proof covers. The magic word and the version range must come first in every protocol
 * version.
 */
export function encodeHello(hello: Hello): Uint8Array {
  return encodeMessage([
    MAGIC,
    hello.minVersion,
    hello.maxVersion,
    hello.clusterId,
    hello.serverId,
    hello.replicaId,
    Uint8Array.from(Buffer.from(hello.instanceId, 'hex')),
    [...hello.features],
    hello.listenAddress,
    ...(hello.rotationProofs?.length ? [generationsToWire(hello.rotationProofs)] : []),
  ])
}

/** Only the fields that every version of a hello has. They show whether this program can read the rest. */
export function decodeHelloVersions(bytes: Uint8Array): { minVersion: number; maxVersion: number } {
  const [magic, min, max] = expectTuple(decodeTuple(bytes), 3, 'hello')
  if (magic !== MAGIC) throw new FrameError('hello without the magic word')
  const minVersion = expectUint(min, 'minVersion', 0xffff)
  const maxVersion = expectUint(max, 'maxVersion', 0xffff)
  if (minVersion > maxVersion) throw new FrameError('hello with an empty range of versions')
  return { minVersion, maxVersion }
}

export function haveCommonVersion(
  mine: { minVersion: number; maxVersion: number },
  theirs: { minVersion: number; maxVersion: number },
): boolean {
  return mine.minVersion <= theirs.maxVersion && theirs.minVersion <= mine.maxVersion
}

/** The releases before `OLDEST_PEER_VERSION` have its features and its protocol version, but only they also offer earlier versions. */
export function isOfOlderRelease(hello: Hello): boolean {
  return hello.minVersion < PROTOCOL_VERSION
}

/** Fields beyond the known ones come from a newer version and are ignored. @throws FrameError */
export function decodeHello(bytes: Uint8Array): Hello {
  const fields = expectTuple(decodeTuple(bytes), 9, 'hello')
  const hello: Hello = {
    ...decodeHelloVersions(bytes),
    clusterId: expectName(fields[3], MAX_CLUSTER_ID_LENGTH, 'clusterId'),
    serverId: expectName(fields[4], MAX_SERVER_ID_LENGTH, 'serverId'),
    replicaId: expectName(fields[5], MAX_REPLICA_ID_LENGTH, 'replicaId'),
    instanceId: Buffer.from(expectBytesOf(fields[6], INSTANCE_ID_BYTES, 'instanceId')).toString('hex'),
    features: expectArray(fields[7], MAX_FEATURES, 'features').map((feature) =>
      expectName(feature, MAX_FEATURE_LENGTH, 'feature'),
    ),
    listenAddress: expectString(fields[8], MAX_ADDRESS_LENGTH, 'listenAddress'),
    ...(Array.isArray(fields[9]) && { rotationProofs: generationsFromWire(fields[9]) }),
  }
  if (serverOfReplica(hello.replicaId) !== hello.serverId) throw new FrameError('replicaId of another server')
  if (hello.listenAddress !== '' && !/^wss?:\/\/[\x21-\x7e]+$/.test(hello.listenAddress)) {
    throw new FrameError('listenAddress is not a ws:// or wss:// address')
  }
  return hello
}

export function encodeHelloMessage(message: HelloMessage): Uint8Array {
  switch (message.kind) {
    case 'hello':
      return encodeMessage([KIND_HELLO, message.hello, message.proof])
    case 'ready':
      return encodeMessage([KIND_READY])
    case 'refusal':
      return encodeMessage([
        KIND_REFUSAL,
        message.reason,
        printable(message.detail.slice(0, MAX_DETAIL_LENGTH)),
        message.serverId,
      ])
  }
}

/** @throws FrameError */
export function decodeHelloMessage(bytes: Uint8Array): HelloMessage | JoinMessage {
  if (bytes.length > MAX_HELLO_MESSAGE_BYTES) throw new FrameError(`hello message of ${bytes.length} bytes`)
  const fields = decodeTuple(bytes)
  switch (fields[0]) {
    case KIND_HELLO:
      return {
        kind: 'hello',
        hello: expectBytes(fields[1], MAX_HELLO_MESSAGE_BYTES, 'hello'),
        proof: expectBytesOf(fields[2], PROOF_BYTES, 'proof'),
      }
    case KIND_JOIN:
      return { kind: 'join', request: joinRequestFromTuple(fields) }
    case KIND_READY:
      return { kind: 'ready' }
    case KIND_REFUSAL: {
      const reason = expectString(fields[1], 32, 'reason')
      if (!REFUSAL_REASONS.has(reason)) throw new FrameError('unknown reason of a refusal')
      return {
        kind: 'refusal',
        reason: reason as RefusalReason,
        detail: printable(expectString(fields[2], MAX_DETAIL_LENGTH, 'detail')),
        serverId: printable(expectString(fields[3], MAX_SERVER_ID_LENGTH, 'serverId')),
      }
    }
    default:
      throw new FrameError('not a message of the hello exchange')
  }
}

/** Text that may end up in a log or a terminal: not empty, no control characters. */
function expectName(value: Parameters<typeof expectString>[0], maxLength: number, field: string): string {
  const name = expectString(value, maxLength, field)
  if (name === '' || printable(name) !== name) throw new FrameError(`${field}: empty or not printable`)
  return name
}

/** Replaces control and bidirectional characters, because a peer's text is shown on operators' terminals. */
function printable(text: string): string {
  return text.replace(/[\p{Cc}\p{Cs}\u202a-\u202e\u2066-\u2069]/gu, '?')
}
