/** The outcome of one call in a batch. A call without a result has had no effect. */
export type Outcome<Result> =
  | { readonly result: Result }
  /** Another transaction has locked one of the call's rows. */
  | 'locked'
  /** The call cannot be batched, and needs `Statement.one`. */
  | 'alone'
  /** The database has rejected the statement. `Statement.one` will show whether the call is to blame. */
  | 'rejected'

/** A batch that has had no effect at all. At least one of its calls has this outcome, but it is not known which. */
export interface BatchFailure<Result> {
  readonly batchFailure: Outcome<Result>
}

/** One kind of call, such as the reads of one table. */
export interface Statement<Call, Result> {
  /** The tables whose lock would hold the call up, in sorted order. */
  tablesOf(call: Call): readonly string[]
  /** Calls with a row in common never share a statement. */
  rowsOf(call: Call): readonly string[]
  /** How much the call sends. */
  bytesOf?(call: Call): number
  /** Runs a batch without waiting for locked rows. It rejects in an outage, after which any of the calls may have taken effect. */
  many(calls: readonly Call[], signal: AbortSignal): Promise<Outcome<Result>[] | BatchFailure<Result>>
  /** Runs a single call. It works on every table, and waits for locks. */
  one(call: Call, signal: AbortSignal): Promise<Result>
}

/** The compare-and-swap of one row. */
export interface Swap {
  readonly id: string
  readonly expected: string | null
  readonly mark: string
  readonly json: string
}

export const SWAP_TRAITS = {
  rowsOf: ({ id }: Swap) => [id],
  bytesOf: ({ json }: Swap) => Buffer.byteLength(json),
}

/** The compare-and-swap of one row's mark, in the store with that identity. */
export interface Claim extends Omit<Swap, 'json'> {
  readonly identity: string
}

/** A claim that cannot be batched, or would have to wait, is not made. Its login reads and writes instead. */
export const CLAIM_TRAITS = {
  rowsOf: ({ id }: Claim) => [id],
  one: async () => undefined,
}

export function eachAlone(calls: readonly unknown[]): 'alone'[] {
  return calls.map(() => 'alone')
}
