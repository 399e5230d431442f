/** The messages of a *hold*, in which a backup pauses the moves and saves of all servers. */

import * as field from '../../../base/codec/fields.js'
import { record } from '../../../base/codec/layouts.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { HOLD_STATUSES, type HoldStatus } from './hold-machine.js'

/** The longest hold. A server that has not been held takes a silent owner's saves over after a minute. */
export const MAX_HOLD_MS = 60_000
/** The most names that a report gives for one finding. */
export const MAX_NAMED = 10
const MAX_ID_LENGTH = 64
const MAX_FINDINGS = 16
const MAX_TEXT_LENGTH = 8_192

const STEPS = ['reconcile', 'hold', 'release'] as const

/** Every step is idempotent, so the asker repeats it until it is done. */
export interface HoldRequest {
  readonly step: (typeof STEPS)[number]
  readonly id: string
  /** The time after which a hold ends by itself. The other steps ignore it. */
  readonly limitMs: number
}

/** Something that keeps a backup from being consistent. */
export interface Finding {
  /** 'server', 'world', 'client', 'unreconciled', 'carried', 'unsaved', 'lapsed' or 'copy'. Later versions may add others. */
  readonly kind: string
  /** A clause that follows the name of the server. */
  readonly detail: string
}

export interface HoldAnswer {
  /** Names the process, because one that has restarted could take a late request for a new hold. */
  readonly instance: string
  /** For the step 'reconcile', this is 'pending' while saves are left, and then 'lasted'. */
  readonly status: HoldStatus
  /** The saves that a reconciliation has yet to open, or the writes that a hold has let through. */
  readonly count: number
  /** The first few actors or storages of those writes. */
  readonly names: readonly string[]
  readonly findings: readonly Finding[]
}

const REQUEST = record<HoldRequest>('hold', {
  step: field.choice('hold.step', STEPS),
  id: field.string('hold.id', MAX_ID_LENGTH),
  limitMs: field.uint('hold.limit', MAX_HOLD_MS),
})

const FINDING = record<Finding>('holdAnswer.finding', {
  kind: field.string('holdAnswer.kind', MAX_ID_LENGTH),
  detail: field.fitted(field.string('holdAnswer.detail', MAX_TEXT_LENGTH), shortened),
})

const ANSWER = record<HoldAnswer>('holdAnswer', {
  instance: field.string('holdAnswer.instance', MAX_ID_LENGTH),
  status: field.choice('holdAnswer.standing', HOLD_STATUSES),
  count: field.uint('holdAnswer.count'),
  names: field.list('holdAnswer.names', MAX_NAMED, field.string('holdAnswer.name', MAX_TEXT_LENGTH)),
  findings: field.list('holdAnswer.findings', MAX_FINDINGS, FINDING),
})

export function requestToTuple(request: HoldRequest): WireTuple {
  return [MessageType.hold, ...REQUEST.write(request)]
}

/** An answer begins with the fields of its request, so this reads both. @throws FrameError */
export function requestFromTuple(tuple: WireTuple): HoldRequest {
  return REQUEST.read(tuple, 1)
}

export function answerToTuple(request: HoldRequest, answer: HoldAnswer): WireTuple {
  return [MessageType.holdAnswer, ...REQUEST.write(request), ...ANSWER.write(answer)]
}

/** Truncates a text. That may split a surrogate pair, whose halves UTF-8 cannot carry. */
function shortened(text: string): string {
  return text.slice(0, MAX_TEXT_LENGTH).replace(/\p{Surrogate}/gu, '?')
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple): HoldAnswer {
  return ANSWER.read(tuple, 4)
}
