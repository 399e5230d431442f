import { expectArray, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import { MAX_KEY_LENGTH } from '../../state/model/limits.js'

/** The most places with unsettled operations that one server reports for a rollback. With more, it is left out of the plan. */
export const MAX_UNSETTLED = 2_000

const REASONS = ['save', 'withdrawal', 'duplicate'] as const

/**
 * Operations that the mesh may yet reverse by itself: a save can undo them, they are provisional withdrawals, or they are
 * duplicates that are being taken back. Those of one actor at one place are reported together.
 */
export interface Unsettled {
  readonly reason: (typeof REASONS)[number]
  readonly storage: string
  readonly world: string | undefined
  /** Empty for a duplicate, which is known by its operation id alone. */
  readonly item: string
  readonly by: string | undefined
  readonly operationId: string | undefined
  /** The time of the oldest one. */
  readonly sinceMs: number
}

/** A server's promise that its ledger is complete and final before `untilMs`, apart from what is `unsettled`. */
export interface LedgerCut {
  readonly untilMs: number
  /** Undefined if there are too many. */
  readonly unsettled: readonly Unsettled[] | undefined
}

export function cutToWire({ unsettled, untilMs }: LedgerCut): WireValue[] {
  const rows = unsettled?.map(
    ({ by = null, item, operationId = null, reason, sinceMs, storage, world = null }) => [
      REASONS.indexOf(reason),
      storage,
      world,
      item,
      by,
      operationId,
      Math.max(0, Math.floor(sinceMs)),
    ],
  )
  return [untilMs, rows ?? null]
}

/** @throws FrameError */
export function cutFromWire([untilMs, rows]: readonly WireValue[]): LedgerCut {
  return {
    untilMs: expectUint(untilMs, 'cut.until'),
    unsettled: rows === null ? undefined : expectArray(rows, MAX_UNSETTLED, 'cut.unsettled').map(unsettledOf),
  }
}

function unsettledOf(value: WireValue): Unsettled {
  const fields = expectTuple(value, 7, 'unsettled')
  const text = (at: number) => expectString(fields[at], MAX_KEY_LENGTH, 'unsettled.name')
  const optional = (at: number) => (fields[at] === null ? undefined : text(at))
  return {
    reason: REASONS[expectUint(fields[0], 'unsettled.reason', REASONS.length - 1)]!,
    storage: text(1),
    world: optional(2),
    item: text(3),
    by: optional(4),
    operationId: optional(5),
    sinceMs: expectUint(fields[6], 'unsettled.since'),
  }
}
