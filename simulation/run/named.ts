import type { LedgerEntry } from './ledger.js'
import type { Place } from './options.js'

/** An operation that the ledger of its server knows by name (`by`), with the lines that it must have there. */
export interface Named {
  readonly server: number
  readonly item: string
  readonly amount: bigint
  /** A move has two lines. */
  readonly lines: readonly { readonly type: 'deposit' | 'withdraw'; readonly place: Place }[]
  /** Number of attempts that count separately: a new one begins after an earlier one was refused or lost. */
  readonly attempts: number
  /** The entries of the last attempt in the harness's ledger. */
  readonly entries: readonly LedgerEntry[]
}
