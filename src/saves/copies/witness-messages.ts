/** The messages in which a server asks the others which saves of a player they have stored, and whether their stores still have them. */

import * as field from '../../base/codec/fields.js'
import { record } from '../../base/codec/layouts.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { MAX_MARK_LENGTH } from '../../durable/checkpoints/mark.js'
import { MAX_SCOPE_LENGTH } from '../../durable/checkpoints/scope.js'
import { BURDENS, type LossTimes, type StoredWrite, type Testimony } from '../core/lost-saves.js'
import { MAX_SAVE_MARK_LENGTH, parseSaveMark, type SaveMark } from '../core/save-mark.js'

/** A player with more lost writes on one server stays refused. */
export const MAX_TESTIFIED_WRITES = 32
const MAX_ID_LENGTH = 64

export interface WitnessRequest {
  readonly id: string
  readonly scope: string
  /** Undefined in the first inquiry, which finds the lost writes. */
  readonly loss: LossTimes | undefined
}

/** Monotonic clocks have no common start, so a write travels with its age. */
type SentWrite = Omit<StoredWrite, 'atMs'> & { readonly ageMs: number }
type SentAnswer = Omit<Testimony, 'writes'> & { readonly id: string; readonly writes: readonly SentWrite[] }
type SentLoss = Omit<LossTimes, 'atMs'> & { readonly ageMs: number }
type SentRequest = Omit<WitnessRequest, 'loss'> & { readonly loss: SentLoss | undefined }

const LOSS = record<SentLoss>('witness.loss', {
  keptMs: field.time('witness.kept'),
  savedMs: field.time('witness.saved'),
  ageMs: field.time('witness.age'),
})

const REQUEST = record<SentRequest>('witness', {
  id: field.string('witness.id', MAX_ID_LENGTH),
  scope: field.string('witness.scope', MAX_SCOPE_LENGTH),
  loss: field.nullable(LOSS),
})

const MARK_TEXT = field.string('witnessAnswer.mark', MAX_SAVE_MARK_LENGTH)
const MARK: field.Field<SaveMark> = {
  write: ({ text }) => text,
  read(element) {
    const mark = parseSaveMark(MARK_TEXT.read(element))
    if (!mark) throw new FrameError('witnessAnswer.mark: not the mark of a save')
    return mark
  },
}

const WRITE = record<SentWrite>('witnessAnswer.write', {
  mark: MARK,
  follows: field.nullable(field.string('witnessAnswer.follows', MAX_MARK_LENGTH)),
  line: field.string('witnessAnswer.line', MAX_ID_LENGTH),
  number: field.uint('witnessAnswer.number'),
  savedMs: field.time('witnessAnswer.saved'),
  previousMs: field.nullable(field.time('witnessAnswer.previous')),
  burden: field.choice('witnessAnswer.burden', BURDENS),
  ageMs: field.time('witnessAnswer.age'),
})

const ANSWER = record<SentAnswer>('witnessAnswer', {
  id: field.string('witnessAnswer.id', MAX_ID_LENGTH),
  writes: field.list('witnessAnswer.writes', MAX_TESTIFIED_WRITES, WRITE),
  found: field.nullable(field.string('witnessAnswer.found', MAX_MARK_LENGTH)),
  lacksMore: field.boolean('witnessAnswer.lacks_more'),
  isUnreconciled: field.boolean('witnessAnswer.is_unreconciled'),
  movedAfterMs: field.nullable(field.time('witnessAnswer.moved_after')),
})

export function requestToTuple({ id, loss, scope }: WitnessRequest, nowMs: number): WireTuple {
  const sent = loss && { ...loss, ageMs: nowMs - loss.atMs }
  return [MessageType.witness, ...REQUEST.write({ id, scope, loss: sent })]
}

/** @throws FrameError */
export function requestFromTuple(tuple: WireTuple, nowMs: number): WitnessRequest {
  const { id, loss: sent, scope } = REQUEST.read(tuple, 1)
  const loss = sent && { keptMs: sent.keptMs, savedMs: sent.savedMs, atMs: nowMs - sent.ageMs }
  return { id, scope, loss }
}

export function answerToTuple(id: string, testimony: Testimony, nowMs: number): WireTuple {
  const writes = testimony.writes.map((write) => ({ ...write, ageMs: nowMs - write.atMs }))
  return [MessageType.witnessAnswer, ...ANSWER.write({ ...testimony, id, writes })]
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple, nowMs: number): { id: string; testimony: Testimony } {
  const { id, writes: sent, ...rest } = ANSWER.read(tuple, 1)
  const writes = sent.map(({ ageMs, ...write }) => ({ ...write, atMs: nowMs - ageMs }))
  return { id, testimony: { ...rest, writes } }
}
