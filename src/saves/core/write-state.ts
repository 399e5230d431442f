/**
 * The state, events and effects of `write-machine.ts`.
 *
 * A save's *mark* serves as its version in the store, and is *clean* after a logout. A *cut* stores the saves of
 * several sessions in one atomic write, which bypasses this machine and is only reported to it.
 */

import { type Logout, NO_LOGOUT } from './last-save-rules.js'
import type { SaveMark } from './save-mark.js'
import type { SavePolicy } from './save-policy.js'
import type { Replacement } from './stored-save.js'

/** All that the machine needs to know of a save. */
export interface Marked {
  readonly mark: SaveMark
}

/** Why a call of the store has failed. */
export interface Failure {
  /**
   * - 'stall': the time is up, and the write may still take effect.
   * - 'outage', 'disk': the store, or the disk under it, is unavailable.
   * - 'conflict': the stored mark was another, so the write had no effect.
   * - 'rejection': any other error, which a store may give for good.
   */
  readonly kind: 'stall' | 'outage' | 'disk' | 'conflict' | 'rejection'
  /** Set if no connection could be made, so that the call has had no effect. */
  readonly isUnsent?: true
  /** The store's own error, which the machine passes on without inspecting it. */
  readonly error?: unknown
}

/** A call that replaces the stored save. */
export type StoreWrite<Save> =
  /** A write is blind if no read has preceded it. */
  | {
      readonly kind: 'send'
      readonly save: Save
      readonly replaces: string | null
      readonly isBlind: boolean
    }
  /** Writes what the previous read has shown over itself under `mark`, to prove that `save` is durable. */
  | { readonly kind: 'write-back'; readonly save: Save; readonly replaces: string; readonly mark: string }

/** A read of the store on behalf of `save`. */
export type StoreRead<Save> =
  /** 'check' precedes a write. 'resolve' finds out the outcome of a write that can no longer take effect. */
  | { readonly kind: 'check' | 'resolve'; readonly save: Save }
  /** Follows a failed write. A store may report a conflict like any other failure, so only a read tells the two apart. */
  | {
      readonly kind: 'explain'
      readonly save: Save
      readonly write: StoreWrite<Save>
      readonly failure: Failure
    }

export type StoreCall<Save> = StoreRead<Save> | StoreWrite<Save>

/** How a request ends. Only an attempt to store the last save ends with 'repeat', 'background' or 'give-up'. */
export type WriteOutcome<Save> =
  | { readonly kind: 'done' }
  | { readonly kind: 'replaced'; readonly replacement: Replacement; readonly inDoubt: Save | undefined }
  | { readonly kind: 'failed'; readonly failure: Failure }
  | {
      readonly kind: 'repeat' | 'background' | 'give-up'
      readonly failure: Failure
      readonly hasStalled: boolean
    }

/** Begins a request, of which there is one at a time. Without a save, it only establishes what became of the previous write. */
export interface WriteRequest<Save> {
  readonly kind: 'write'
  readonly save: Save | undefined
  readonly isLast: boolean
}

export type WriteEvent<Save> =
  | WriteRequest<Save>
  | { readonly kind: 'time'; readonly nowMs: number }
  | { readonly kind: 'loaded'; readonly mark: SaveMark | undefined; readonly logsOutBlind: boolean }
  /** These four answer the present call. A mark is undefined if there is no save. */
  | {
      readonly kind: 'read'
      readonly mark: string | null | undefined
      readonly carried: readonly SaveMark[]
      /** Whether the stored save lists the logout of the clean save in doubt, and so descends from it. */
      readonly showsLogout?: boolean
    }
  | { readonly kind: 'read-damaged' }
  | { readonly kind: 'acknowledged' }
  | { readonly kind: 'failed'; readonly failure: Failure }
  /** A write that had stalled has been acknowledged, or has failed. */
  | { readonly kind: 'late-answer'; readonly write: StoreWrite<Save>; readonly failure: Failure | undefined }
  /** A cut with this save is stored, or the login's claim. No write of the session's own is in doubt then. */
  | { readonly kind: 'stored-in-cut' | 'claimed'; readonly save: Save }
  /** Only a read has shown the login's claim, so the next write replaces it and must prove it. */
  | { readonly kind: 'claim-shown'; readonly save: Save }
  /** An attempt has failed to store a cut for which the last save waits. It counts as an attempt at that save. */
  | { readonly kind: 'cut-failed'; readonly failure: Failure }
  /** A login is waiting for the save. */
  | { readonly kind: 'wanted'; readonly isHere: boolean }
  /**
   * The last save is no longer retried. An attempt in flight can take effect only until the next login replaces the
   * stored mark.
   */
  | { readonly kind: 'abandoned' }

/** A write that was sent to the store and is not known to be stored. */
export interface InDoubtWrite<Save> {
  readonly save: Save
  /** Whether an attempt has timed out and can still take effect. */
  readonly isStalled: boolean
  /** Until when the write is repeated although every attempt has been answered. */
  readonly repeatsUntilMs: number
}

export interface WriteState<Save> {
  readonly policy: SavePolicy
  readonly session: string
  readonly nowMs: number
  /** The mark of the save that the session loaded. */
  readonly loaded: SaveMark | undefined
  /** Whether a clean save is sent without a read before it. */
  readonly logsOutBlind: boolean
  /** Whether it has been sent like that, and no read has been answered since. */
  readonly isLogoutUnchecked: boolean
  /** The latest mark of this session that is known to be stored. */
  readonly saved: SaveMark | undefined
  /** A later mark that a read has shown, and that the next save has to replace although it never counted as stored. */
  readonly unproven: SaveMark | undefined
  readonly doubt: InDoubtWrite<Save> | undefined
  /** The request that is under way, with whether a write had stalled when it began, and the call that it waits for. */
  readonly request: (WriteRequest<Save> & { readonly wasStalled: boolean }) | undefined
  readonly call: StoreCall<Save> | undefined
  /** The number of attempts to write a clean last save, less those that the store has refused as a conflict. */
  readonly unrefusedCleanAttempts: number
  /** Since when reads have shown that the store lacks a clean last save which was sent. */
  readonly missingSinceMs: number | undefined
  readonly logout: Logout
}

export interface WriteStep<Save> {
  readonly state: WriteState<Save>
  /** The next call or the end of the request. Other events have neither, except that 'cut-failed' has its verdict. */
  readonly next?: StoreCall<Save> | WriteOutcome<Save>
  /** A save that counts as stored from now on. */
  readonly stored?: Save
  /** Whether the store has lost a save that it had acknowledged. */
  readonly hasLostSave?: boolean
}

export function initialWriteState<Save>(policy: SavePolicy, session: string): WriteState<Save> {
  return {
    policy,
    session,
    nowMs: 0,
    loaded: undefined,
    logsOutBlind: false,
    isLogoutUnchecked: false,
    saved: undefined,
    unproven: undefined,
    doubt: undefined,
    request: undefined,
    call: undefined,
    unrefusedCleanAttempts: 0,
    missingSinceMs: undefined,
    logout: NO_LOGOUT,
  }
}
