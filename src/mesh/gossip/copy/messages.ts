import { encodeMessage } from '../../../base/codec/encode.js'
import { MessageType } from '../../../base/codec/message-type.js'
import { MAX_PARTED_BYTES, type WireValue } from '../../../base/codec/wire-value.js'

/** A server lists this feature in its hello while it has packs to lend. */
export const PACKS_FEATURE = 'packs'
/** It lists this one while it copies packs itself. Its first digest then shows that the copy has ended. */
export const COPYING_FEATURE = 'copying'

/** The steps of a copy. Each request gets one answer, which is empty if the lender cannot serve it. */
export const CopyStep = { answer: 0, deltas: 1, read: 2, texts: 3 } as const

/** So many requests may be open at a time. Their answers fit into a link's queue. */
export const REQUESTS_AHEAD = 16

export function encodeCopyStep(step: number, id: number, values: readonly WireValue[]): Uint8Array {
  return encodeMessage([MessageType.packs, step, id, ...values], MAX_PARTED_BYTES)
}
