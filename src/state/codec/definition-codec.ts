import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectBytes, expectString, expectTuple } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import {
  DEFINITION_HASH_LENGTH,
  hashOfDefinition,
  MAX_ITEM_BYTES,
} from '../../base/model/items/large-item.js'

/** A large item's data, as sent and journalled. `text` is UTF-8, or undefined if the sender does not have it. */
export interface Definition {
  readonly hash: string
  readonly text: Uint8Array | undefined
}

/** The most hashes in one request. A server that needs more sends several requests. */
export const MAX_HASHES_ASKED = 1024

export function encodeDefinition({ hash, text }: Definition): Uint8Array {
  // The largest definition slightly exceeds one message, and is sent in parts.
  return encodeMessage([MessageType.definition, hash, text ?? null], MAX_PARTED_BYTES)
}

/** @throws FrameError, also when the text does not fit the hash */
export function definitionFromTuple(tuple: WireTuple): Definition {
  const fields = expectTuple(tuple, 3, 'definition')
  const hash = expectString(fields[1], DEFINITION_HASH_LENGTH, 'definition.hash')
  if (fields[2] === null) return { hash, text: undefined }
  const text = expectBytes(fields[2], MAX_ITEM_BYTES, 'definition.text')
  const own = hashOfDefinition(text)
  if (own !== hash) throw new FrameError(`definition ${hash}: its text has the hash ${own}`)
  return { hash, text }
}

export function encodeDefinitionRequest(hashes: readonly string[]): Uint8Array {
  return encodeMessage([MessageType.definitionRequest, hashes])
}

/** @throws FrameError */
export function definitionRequestFromTuple(tuple: WireTuple): readonly string[] {
  const fields = expectTuple(tuple, 2, 'definition_request')
  return expectArray(fields[1], MAX_HASHES_ASKED, 'definition_request.hashes').map((hash) =>
    expectString(hash, DEFINITION_HASH_LENGTH, 'definition_request.hash'),
  )
}
