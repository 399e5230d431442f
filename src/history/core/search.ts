/** What one server is asked about its ledger, and what it answers. */
import type { CopiedSpan, OwnRun } from '../../durable/ledger/core/spans.js'
import type { LedgerFilter, LedgerGroup, LedgerSum } from '../../durable/ledger/entry.js'

/** The most ledger lines that one server sends to another. Encoding them takes a few milliseconds. */
export const MAX_LINES_ASKED = 2_000
/** The size limit of those lines. The oldest are left out beyond it. */
export const MAX_ANSWER_BYTES = 2 * 1024 * 1024
/** The most sums that one server sends to another. Those nearest to zero are left out beyond it. */
export const MAX_SUMS_SENT = 20_000
/** The most definitions of large items that one search asks for. */
export const MAX_DEFINITIONS_ASKED = 64

export const SPANS_ASKED = [undefined, 'own', 'all'] as const

/** With `ranges` it searches a keeper's copies instead of its ledger, and with `definitions` both. */
export interface LedgerSearch extends LedgerFilter {
  readonly limit: number
  /** Only entries before this position. */
  readonly before?: number | undefined
  /** Asks for sums instead of lines. */
  readonly groupBy?: readonly LedgerGroup[] | undefined
  /** Also asks for the runs in the server's ledger, and with 'all' for its copies as well. */
  readonly withSpans?: (typeof SPANS_ASKED)[number]
}

/** What an answer says besides its lines. */
export interface LedgerDetails {
  /** The position of each line. */
  readonly positions: readonly number[]
  readonly hasOlder: boolean
  readonly keptSinceMs: number | undefined
  readonly sums: readonly Omit<LedgerSum, 'net'>[]
  /** The number of gaps among the summed entries. */
  readonly gaps: number
  /** Always true. Without it, a server of 0.10.0 discards the answer to a search by scope or pattern. */
  readonly hasScopes: boolean
  /** See `LedgerSearch.withSpans`. */
  readonly runs?: readonly OwnRun[] | undefined
  readonly copies?: readonly CopiedSpan[] | undefined
  /** The time before which it has removed copies, if it has. */
  readonly copiesSinceMs?: number | undefined
}

export interface LedgerReply {
  readonly type: 'ledger'
  /** The lines in the format of the ledger's files, or undefined if the server keeps no ledger. */
  readonly lines: Uint8Array | undefined
  readonly isTruncated: boolean
  readonly details?: LedgerDetails | undefined
}

/** The server cannot read its ledger. */
export interface FailedReply {
  readonly type: 'failed'
  readonly error: string
}
