import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../../base/codec/wire-value.js'

/** The most operations in one request of a game. */
export const MAX_REQUEST_OPERATIONS = 4_096
/** The longest name of a game API client, in characters. */
export const MAX_CLIENT_NAME_LENGTH = 64
/** The longest id of an instance of a game API client, in characters. */
export const MAX_INSTANCE_LENGTH = 64
const DIGEST_LENGTH = 64

/** Identifies a request and its content. */
export interface RequestId {
  readonly client: string
  readonly sequence: number
  /** The SHA-256 of the request's body, in hex. */
  readonly digest: string
  /** The instance that holds the client's name, if one has claimed it. */
  readonly instance?: string | undefined
}

/** The outcomes of some operations of one request. They are journalled in the same append as their writes. */
export interface RequestPart {
  readonly id: RequestId
  /** The position of each operation in the request. */
  readonly indexes: number[]
  /** The answer to each operation, as one line of JSON. */
  readonly outcomes: string[]
}

export function encodePart({ id, indexes, outcomes }: RequestPart): Uint8Array {
  const { client, digest, instance, sequence } = id
  // One long string is encoded several times faster than a thousand short ones.
  const lines = outcomes.join('\n')
  const holder = instance === undefined ? [] : [instance]
  return encodeMessage(
    [MessageType.requestPart, client, sequence, digest, indexes, lines, ...holder],
    MAX_PARTED_BYTES,
  )
}

/** @throws FrameError */
export function partFromTuple(tuple: WireTuple): RequestPart {
  const [, client, sequence, digest, indexes, lines, instance] = expectTuple(tuple, 6, 'request')
  const text = expectString(lines, MAX_PARTED_BYTES, 'request.outcomes')
  return {
    id: {
      client: expectString(client, MAX_CLIENT_NAME_LENGTH, 'request.client'),
      sequence: expectUint(sequence, 'request.sequence'),
      digest: expectString(digest, DIGEST_LENGTH, 'request.digest'),
      ...(instance !== undefined && {
        instance: expectString(instance, MAX_INSTANCE_LENGTH, 'request.instance'),
      }),
    },
    indexes: expectArray(indexes, MAX_REQUEST_OPERATIONS, 'request.indexes').map((index) =>
      expectUint(index, 'request.index', MAX_REQUEST_OPERATIONS),
    ),
    outcomes: text === '' ? [] : text.split('\n'),
  }
}
