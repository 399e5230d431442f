/** What a transaction may ask of a key before it decides. A missing key has version and revisions 0. */
export type Comparison =
  | { readonly key: string; readonly target: 'exists'; readonly exists: boolean }
  | {
      readonly key: string
      readonly target: 'version' | 'create-revision' | 'mod-revision' | 'lease'
      readonly operator: NumberOperator
      readonly operand: number
    }
  /** A missing key equals no value. */
  | {
      readonly key: string
      readonly target: 'value'
      readonly operator: '=' | '!='
      readonly operand: Uint8Array
    }

type NumberOperator = '=' | '!=' | '<' | '>'

export type Operation =
  /** `lease` 0: none. The key goes when the lease ends. */
  | { readonly kind: 'put'; readonly key: string; readonly value: Uint8Array; readonly lease: number }
  | { readonly kind: 'delete'; readonly key: string }
  | { readonly kind: 'delete-prefix'; readonly prefix: string }
  /** Deletes the half-open range [`from`, `to`), in the order of UTF-16 code units. */
  | { readonly kind: 'delete-range'; readonly from: string; readonly to: string }

/** If every comparison holds, `success` happens as one revision, else `failure` does (etcd's shape). */
export interface Transaction {
  readonly kind: 'transact'
  readonly comparisons: readonly Comparison[]
  readonly success: readonly Operation[]
  readonly failure: readonly Operation[]
}

export type Command =
  | Transaction
  /**
   * Opens a client session, which deduplicates retries. Its id is the entry's index plus the first revision of the
   * epoch.
   */
  | { readonly kind: 'open-session'; readonly name: string }
  | { readonly kind: 'close-session'; readonly session: number }
  /** A lease's id is made like a session's. */
  | { readonly kind: 'grant-lease'; readonly ttlMs: number }
  | { readonly kind: 'keep-alive'; readonly lease: number }
  | { readonly kind: 'revoke-lease'; readonly lease: number }
  /**
   * Expires leases that the leader's clock found overdue. Each expiry carries the renewal count at that time, so a
   * renewal that precedes it in the log cancels it. Applying this command never reads a clock.
   */
  | { readonly kind: 'expire-leases'; readonly expiries: readonly Expiry[] }
  /**
   * Makes later revisions, and therefore fencing tokens, greater than `revision`, up to which another group may have
   * issued tokens.
   */
  | { readonly kind: 'raise-revision'; readonly revision: number }

export interface Expiry {
  readonly lease: number
  readonly renewals: number
}

/** A command with the session data that deduplicates retries (Raft thesis 6.3). */
export interface Request {
  /** The id from `open-session`, or 0 for no session, in which case a retry is executed again. */
  readonly session: number
  /** Counted by the client from 1; the same for every retry. */
  readonly sequence: number
  /** Lowest sequence whose result the client still waits for; results below it are forgotten. */
  readonly oldestPending: number
  readonly command: Command
}

/** A request of no session: for commands that may safely happen twice. */
export function withoutSession(command: Command): Request {
  return { session: 0, sequence: 0, oldestPending: 0, command }
}
