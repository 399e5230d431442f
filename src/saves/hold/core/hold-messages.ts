import { expectArray, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { HOLD_STANDINGS, type HoldStanding } from './hold-machine.js'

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
  /** A reconciliation is 'pending', and then 'lasted'. */
  readonly standing: HoldStanding
  /** The saves that a reconciliation has yet to open, or the writes that a hold has let through. */
  readonly count: number
  /** The first few actors or storages of those writes. */
  readonly names: readonly string[]
  readonly findings: readonly Finding[]
}

export function requestToTuple({ id, limitMs, step }: HoldRequest): WireTuple {
  return [MessageType.hold, STEPS.indexOf(step), id, limitMs]
}

/** An answer begins with the fields of its request, so this reads both. @throws FrameError */
export function requestFromTuple(tuple: WireTuple): HoldRequest {
  const [, step, id, limitMs] = expectTuple(tuple, 4, 'hold')
  return {
    step: STEPS[expectUint(step, 'hold.step', STEPS.length - 1)]!,
    id: expectString(id, MAX_ID_LENGTH, 'hold.id'),
    limitMs: expectUint(limitMs, 'hold.limit', MAX_HOLD_MS),
  }
}

export function answerToTuple(request: HoldRequest, answer: HoldAnswer): WireTuple {
  const { count, findings, instance, names, standing } = answer
  return [
    MessageType.holdAnswer,
    ...requestToTuple(request).slice(1),
    instance,
    HOLD_STANDINGS.indexOf(standing),
    count,
    [...names],
    findings.map(({ detail, kind }) => [kind, shortened(detail)]),
  ]
}

/** A cut may split a surrogate pair, which UTF-8 cannot carry. */
function shortened(text: string): string {
  return text.slice(0, MAX_TEXT_LENGTH).replace(/\p{Surrogate}/gu, '?')
}

/** @throws FrameError */
export function answerFromTuple(tuple: WireTuple): HoldAnswer {
  const [instance, standing, count, names, findings] = expectTuple(tuple, 9, 'holdAnswer').slice(4)
  return {
    instance: expectString(instance, MAX_ID_LENGTH, 'holdAnswer.instance'),
    standing: HOLD_STANDINGS[expectUint(standing, 'holdAnswer.standing', HOLD_STANDINGS.length - 1)]!,
    count: expectUint(count, 'holdAnswer.count'),
    names: expectArray(names, MAX_NAMED, 'holdAnswer.names').map((name) =>
      expectString(name, MAX_TEXT_LENGTH, 'holdAnswer.name'),
    ),
    findings: expectArray(findings, MAX_FINDINGS, 'holdAnswer.findings').map((finding) => {
      const [kind, detail] = expectTuple(finding, 2, 'holdAnswer.finding')
      return {
        kind: expectString(kind, MAX_ID_LENGTH, 'holdAnswer.kind'),
        detail: expectString(detail, MAX_TEXT_LENGTH, 'holdAnswer.detail'),
      }
    }),
  }
}
