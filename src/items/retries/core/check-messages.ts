/** The messages with which a server finds out whether another one has made the same deposits. */

import * as field from '../../../base/codec/fields.js'
import { record } from '../../../base/codec/layouts.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import { expectReplica } from '../../../mesh/gossip/core/messages.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'

interface CheckSubject {
  readonly partition: string
  readonly asker: ReplicaId
}

export interface CheckRequest extends CheckSubject {
  /** The asker's writes up to this number include the deposits. */
  readonly upTo: number
}

/** It stays true however late it arrives, so it needs no number of a request. */
export interface CheckAnswer extends CheckSubject {
  /** The sender knows the asker's operation ids up to this number, and applies none of them again. Or its disk makes it refuse all deposits. */
  readonly seen: number
  readonly replica: ReplicaId
  /** The sender's writes up to this number include all that it has done under those ids. */
  readonly written: number
}

const replica = (name: string) => field.plain((value) => expectReplica(value, name))
const SUBJECT_FIELDS = {
  partition: field.string('depositCheck.partition', MAX_PARTITION_LENGTH),
  asker: replica('depositCheck.asker'),
}
const REQUEST = record<CheckRequest>('depositCheck', {
  ...SUBJECT_FIELDS,
  upTo: field.uint('depositCheck.upTo'),
})
const ANSWER = record<CheckAnswer>('depositAnswer', {
  ...SUBJECT_FIELDS,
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
