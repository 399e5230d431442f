/** A login or a move is repeated after these, which a restart or a sick disk explains. */
export const PASSING: ReadonlySet<string> = new Set(['SAVE_OWNER_UNAVAILABLE', 'OVERLOADED'])

/** The fields that an engine's game reads in the results of its operations. */
export interface Result {
  readonly error?: { readonly code: string; readonly message: string }
  readonly amount?: string
  readonly mark?: string
  readonly position?: number
  readonly number?: string
  readonly ready?: boolean
  readonly count?: readonly { readonly key: string }[]
  readonly corrections?: readonly { readonly amount: string }[]
}
