/**
 * The messages in which a server asks another to write, find or remove a *token*, a random value that distinguishes a
 * store of saves from its copies.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { isToken } from '../../base/model/store-token.js'
import { PROBE_RESULTS, type ProbeReply } from '../core/store-seniority.js'

const MAX_TEXT_LENGTH = 64
/** The wire carries positions in this list. */
const STEPS = ['greet', 'find', 'write', 'remove'] as const

export type TokenRequest =
  | { readonly step: 'greet' }
  | { readonly step: 'find' | 'write' | 'remove'; readonly identity: string; readonly token: string }

export type TokenAnswer = Omit<ProbeReply, 'server'>

export function encodeRequest(id: string, request: TokenRequest): Uint8Array {
  const subject = request.step === 'greet' ? [] : [request.identity, request.token]
  return encodeMessage([MessageType.storeRequest, id, STEPS.indexOf(request.step), ...subject])
}

export function encodeAnswer(id: string, { result, sinceMs }: TokenAnswer): Uint8Array {
  return encodeMessage([MessageType.storeAnswer, id, PROBE_RESULTS.indexOf(result), sinceMs])
}

/** @throws FrameError */
export function idFromTuple(tuple: WireTuple): string {
  return expectString(expectTuple(tuple, 3, 'store')[1], MAX_TEXT_LENGTH, 'store.id')
}

/** @throws FrameError */
export function requestFromTuple(tuple: WireTuple): TokenRequest {
  const step = STEPS[expectUint(tuple[2], 'store.step', STEPS.length - 1)]!
  if (step === 'greet') return { step }
  const token = expectString(tuple[4], MAX_TEXT_LENGTH, 'store.token')
  // A token becomes the name of a file.
  if (!isToken(token)) throw new FrameError('store.token: not a token')
  return { step, identity: expectString(tuple[3], MAX_TEXT_LENGTH, 'store.identity'), token }
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple): TokenAnswer {
  return {
    result: PROBE_RESULTS[expectUint(tuple[2], 'store.sight', PROBE_RESULTS.length - 1)]!,
    sinceMs: expectUint(tuple[3], 'store.since'),
  }
}
