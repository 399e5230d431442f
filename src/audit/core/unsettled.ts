import * as field from '../../base/codec/fields.js'
import { type Fields, record } from '../../base/codec/layouts.js'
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

const NAME = field.string('unsettled.name', MAX_KEY_LENGTH)

const UNSETTLED = record<Unsettled>('unsettled', {
  reason: field.choice('unsettled.reason', REASONS),
  storage: NAME,
  world: field.nullable(NAME),
  item: NAME,
  by: field.nullable(NAME),
  operationId: field.nullable(NAME),
  sinceMs: field.time('unsettled.since'),
})

export const LEDGER_CUT: Fields<LedgerCut> = {
  untilMs: field.uint('cut.until'),
  unsettled: field.nullable(field.list('cut.unsettled', MAX_UNSETTLED, UNSETTLED)),
}
