/** What has become of a call in a shared statement. Unless it has a result, it has had no effect. */
export type Outcome<Result> =
  | { readonly result: Result }
  /** Another transaction has one of its rows. */
  | 'locked'
  /** Only `Statement.one` can make it. */
  | 'alone'
  /** The database has rejected the statement. `Statement.one` will show whether the call is to blame. */
  | 'rejected'

/** A statement has had no effect at all, because this is the outcome of at least one of its calls. */
export interface Spoilt<Result> {
  readonly spoiltBy: Outcome<Result>
}

/** One kind of call, such as the reads of one table. */
export interface Statement<Call, Result> {
  /** The tables whose lock would hold the call up, in sorted order. */
  tablesOf(call: Call): readonly string[]
  /** Calls with a row in common never share a statement. */
  rowsOf(call: Call): readonly string[]
  /** How much the call sends. */
  bytesOf?(call: Call): number
  /** Does not wait for locked rows. It rejects in an outage, after which any of the calls may have taken effect. */
  many(calls: readonly Call[], signal: AbortSignal): Promise<Outcome<Result>[] | Spoilt<Result>>
  /** Works on every table, and waits for locks. */
  one(call: Call, signal: AbortSignal): Promise<Result>
}

/** The compare-and-swap of one row. */
export interface Swap {
  readonly id: string
  readonly expected: string | null
  readonly mark: string
  readonly json: string
}

export const OF_SWAPS = {
  rowsOf: ({ id }: Swap) => [id],
  bytesOf: ({ json }: Swap) => Buffer.byteLength(json),
}

export function eachAlone(calls: readonly unknown[]): 'alone'[] {
  return calls.map(() => 'alone')
}
