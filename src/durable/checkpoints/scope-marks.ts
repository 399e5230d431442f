import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectBoolean, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../base/codec/wire-value.js'
import { MAX_MARK_LENGTH } from './mark.js'
import { MAX_SCOPE_LENGTH } from './scope.js'

/** The most marks that a scope has at once. More than one exist only while saves are uncommitted. */
export const MAX_MARKS = 16
const MAX_LINE_LENGTH = 12

/**
 * 'manual': `node.checkpoints` made the mark. 'managed': a session of `node.saves` made it. 'finalised': a managed mark
 * whose reconciliation has finished, so that the operations which remain after it will never be undone.
 */
export type MarkKind = 'manual' | 'managed' | 'finalised'

/** The journal stores the position in this list. Records of earlier versions have none and are 'manual'. */
const KINDS: readonly MarkKind[] = ['manual', 'managed', 'finalised']

/**
 * How far the session of a game in another process has come: 'opening' until the stored save names it, and then 'open'.
 * Such a session outlives a restart of the node, so the journal records it.
 */
export type RemoteStage = 'opening' | 'open'

/** What a new mark says about a save that the game writes by itself. */
export type MarkTraits = Pick<Mark, 'saveNumber' | 'stage' | 'withholds'>

/** The journal stores the position in this list, and nothing for a mark without such a session. */
const STAGES: readonly RemoteStage[] = ['opening', 'open']

/** A session of a game in another process whose mark was dropped, and whose moves were undone, because an earlier save was loaded. */
export interface AbandonedSession {
  /** That of its mark. */
  readonly madeMs: number
  /** The number of its first operation. */
  readonly firstMove: number
}

/** A point in the history of a scope to which a save may return. */
export interface Mark {
  readonly text: string
  /** Operations from this number on are not in the save. */
  readonly at: number
  /** The running time of this server when the mark was made. */
  readonly madeMs: number
  /** Whether all operations since the mark are still retained. */
  readonly isKept: boolean
  readonly kind: MarkKind
  readonly stage?: RemoteStage | undefined
  /** Whether the unsaved insertions of a save that the game writes by itself are withheld. It outlasts the stage, because the undo needs those items. */
  readonly withholds?: true
  /** The number of the session's saves, which the ledger lines of its moves have too. */
  readonly saveNumber?: { readonly line: string; readonly number: number }
  /** The latest `MAX_MARKS` of the sessions that had followed this mark. Their game may still write a save. */
  readonly abandoned?: readonly AbandonedSession[]
  /** The scope's operations below this number are never undone, because an operator has settled its save. */
  readonly finalBelow?: number
  /** Whether this process made the mark, and so has seen every operation since. The journal does not record it. */
  readonly isOfThisRun?: boolean
}

/**
 * A journal record that replaces the marks of a scope, oldest first. An empty list removes the scope from the log.
 */
export interface ScopeMarks {
  readonly scope: string
  readonly marks: readonly Mark[]
}

export function finalBelowOf(marks: readonly Mark[]): number {
  return marks.reduce((most, { finalBelow = 0 }) => Math.max(most, finalBelow), 0)
}

/** The types of the records that hold a `ScopeMarks`. A server refuses a record of an unknown type, whereas it would skip a further field. */
export const MARKS_RECORDS: readonly number[] = [
  MessageType.checkpoints,
  MessageType.settledCheckpoints,
  MessageType.withholdingCheckpoints,
]

export function encodeMarks({ marks, scope }: ScopeMarks): Uint8Array {
  const finalBelow = finalBelowOf(marks)
  if (marks.some((mark) => mark.saveNumber || mark.abandoned || withholdsWithoutSession(mark))) {
    const rows = marks.map((mark) => [
      ...leadingFields(mark),
      mark.stage ? STAGES.indexOf(mark.stage) : null,
      mark.withholds === true,
      ...sessionFields(mark),
    ])
    return encodeMessage([MessageType.withholdingCheckpoints, scope, rows, finalBelow])
  }
  const rows = marks.map((mark) => [
    ...leadingFields(mark),
    ...(mark.stage ? [STAGES.indexOf(mark.stage)] : []),
    ...(mark.stage && mark.withholds ? [true] : []),
  ])
  if (finalBelow > 0) return encodeMessage([MessageType.settledCheckpoints, scope, rows, finalBelow])
  return encodeMessage([MessageType.checkpoints, scope, rows])
}

function withholdsWithoutSession({ isKept, kind, stage, withholds }: Mark): boolean {
  return withholds === true && !stage && isKept && kind !== 'finalised'
}

function sessionFields({ abandoned, saveNumber }: Mark): WireValue[] {
  const number = [saveNumber?.line ?? null, saveNumber?.number ?? null]
  if (abandoned) return [...number, abandoned.map(({ firstMove, madeMs }) => [madeMs, firstMove])]
  return saveNumber ? number : []
}

function leadingFields({ at, isKept, kind, madeMs, text }: Mark): WireValue[] {
  return [text, at, madeMs, isKept, KINDS.indexOf(kind)]
}

/** @throws FrameError */
export function marksFromTuple(tuple: WireTuple): ScopeMarks {
  const fields = expectTuple(tuple, 3, 'checkpoints')
  const marks = expectArray(fields[2], MAX_MARKS, 'checkpoints.marks').map(markFromWire)
  const finalBelow = expectUint(fields[3] ?? 0, 'checkpoints.final_below')
  return {
    scope: expectString(fields[1], MAX_SCOPE_LENGTH, 'checkpoints.scope'),
    marks: finalBelow > 0 ? marks.map((mark) => ({ ...mark, finalBelow })) : marks,
  }
}

function markFromWire(value: WireValue): Mark {
  const fields = expectTuple(value, 4, 'checkpoints.mark')
  return {
    text: expectString(fields[0], MAX_MARK_LENGTH, 'checkpoints.text'),
    at: expectUint(fields[1], 'checkpoints.at'),
    madeMs: expectUint(fields[2], 'checkpoints.made'),
    isKept: expectBoolean(fields[3], 'checkpoints.is_kept'),
    kind: KINDS[expectUint(fields[4] ?? 0, 'checkpoints.kind', KINDS.length - 1)]!,
    ...((fields[5] ?? null) !== null && {
      stage: STAGES[expectUint(fields[5], 'checkpoints.stage', STAGES.length - 1)],
    }),
    ...(expectBoolean(fields[6] ?? false, 'checkpoints.withholds') && { withholds: true as const }),
    ...((fields[7] ?? null) !== null && {
      saveNumber: {
        line: expectString(fields[7], MAX_LINE_LENGTH, 'checkpoints.line'),
        number: expectUint(fields[8], 'checkpoints.number'),
      },
    }),
    ...(fields[9] !== undefined && {
      abandoned: expectArray(fields[9], MAX_MARKS, 'checkpoints.abandoned').map(abandonedFromWire),
    }),
  }
}

function abandonedFromWire(value: WireValue): AbandonedSession {
  const [madeMs, firstMove] = expectTuple(value, 2, 'checkpoints.abandoned')
  return {
    madeMs: expectUint(madeMs, 'checkpoints.abandoned.made'),
    firstMove: expectUint(firstMove, 'checkpoints.abandoned.first_move'),
  }
}
