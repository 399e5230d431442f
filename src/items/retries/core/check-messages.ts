/** The messages with which a server finds out whether another one has made the same deposits. */

import * as field from '../../../base/codec/fields.js'
import { record } from '../../../base/codec/layouts.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import { expectReplica } from '../../../mesh/gossip/core/messages.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'

export interface CheckRequest {
  readonly partition: string
  readonly asker: ReplicaId
}

/** It stays true however late it arrives, so it needs no number of a request. */
export interface CheckAnswer extends CheckRequest {
  /** The sender knows the asker's operation ids up to this number, and applies none of them again. */
  readonly seen: number
  readonly replica: ReplicaId
  /** The sender's writes up to this number include all that it has done under those ids. */
  readonly written: number
}

const replica = (name: string) => field.plain((value) => expectReplica(value, name))
const REQUEST_FIELDS = {
  partition: field.string('depositCheck.partition', MAX_PARTITION_LENGTH),
  asker: replica('depositCheck.asker'),
}
const REQUEST = record<CheckRequest>('depositCheck', REQUEST_FIELDS)
const ANSWER = record<CheckAnswer>('depositAnswer', {
  ...REQUEST_FIELDS,
  seen: field.uint('depositAnswer.seen'),
  replica: replica('depositAnswer.replica'),
  written: field.uint('depositAnswer.written'),
})

export function requestToTuple(request: CheckRequest): WireTuple {
  return [MessageType.depositCheck, ...REQUEST.write(request)]
}

/** @throws FrameError */
export function requestFromTuple(tuple: WireTuple): CheckRequest {
  return REQUEST.read(tuple, 1)
}

export function answerToTuple(answer: CheckAnswer): WireTuple {
  return [MessageType.depositAnswer, ...ANSWER.write(answer)]
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple): CheckAnswer {
  return ANSWER.read(tuple, 1)
}
