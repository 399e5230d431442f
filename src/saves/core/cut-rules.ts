/**
 * Decides whether sessions may make a deal, and for how long a failed cut is retried.
 *
 * A *deal* is a call of `together()`, which moves items between several saves. Their sessions form a *group* until
 * their snapshots are taken. Those snapshots are a *cut*, which one atomic write stores. `ties.ts` has the rules of
 * order.
 */

import type { TogetherRefusal } from '../../base/model/errors.js'
import { isUnavailable } from './store-failures.js'
import type { Failure } from './write-state.js'

/** A session is refused further deals once one has been unstored for this long, which bounds what a crash takes back. */
export const MAX_UNSTORED_MS = 2_000
/** The time that a game has to repair a state which cannot be saved, before its session or its group ends. */
export const REPAIR_MS = 10_000
/** How long a group waits if the game cannot hear of the fault or cannot repair it, because all its members refuse deals meanwhile. */
export const SHORT_REPAIR_MS = 2_000
/** Bounds the pause of the game, since all snapshots of a cut are taken in one turn of the event loop. */
export const MAX_MEMBERS = 1_000
/** With the ids, the marks and what a deal adds, this fits into the 16 MiB of MariaDB's default packet. */
export const MAX_BYTES = 12 * 1024 * 1024

export interface Refusal {
  readonly reason: TogetherRefusal
  readonly detail: string
  readonly cause?: unknown
}

export interface MemberFacts {
  readonly key: string
  /** The age of the session's oldest unstored deal, or 0. */
  readonly unstoredMs: number
  /** Why the session's saves fail, if they do. */
  readonly problem: string | undefined
}

/** Refuses a session whose earlier deal is overdue or whose saves fail, because it would keep its partners from being saved. */
export function refusalForMember({ key, problem, unstoredMs }: MemberFacts): Refusal | undefined {
  if (problem === undefined && unstoredMs < MAX_UNSTORED_MS) return undefined
  const why = problem ?? `a deal has been waiting for ${Math.round(unstoredMs)} ms`
  return { reason: 'unsaved', detail: `earlier changes of ${key} are not stored yet (${why})` }
}

/**
 * Refuses a deal whose cut would be too large. `named` has the size in bytes of each save in the deal, and `joined` the
 * sizes of the whole group that would result.
 */
export function refusalForSize(
  named: readonly number[],
  joined: readonly number[],
  storeMaxBytes: number,
): Refusal | undefined {
  const maxBytes = Math.min(MAX_BYTES, storeMaxBytes)
  const sum = (sizes: readonly number[]) => sizes.reduce((total, bytes) => total + bytes, 0)
  const fits = (sizes: readonly number[]) => sizes.length <= MAX_MEMBERS && sum(sizes) <= maxBytes
  if (fits(joined)) return undefined
  const limit = `at most ${MAX_MEMBERS} saves with ${maxBytes} bytes in all are stored together`
  return fits(named)
    ? { reason: 'full', detail: `other deals of these sessions are waiting, and ${limit}` }
    : { reason: 'too-large', detail: `these ${named.length} saves have ${sum(named)} bytes, and ${limit}` }
}

/** What the failed attempts at a cut have shown. */
export interface CutAttempts {
  /** Since when the store has rejected every attempt although it was available. */
  readonly rejectedSinceMs: number | undefined
  /** Whether any attempt may have taken effect. Only a conflict proves that one has not. */
  readonly mayBeStored: boolean
}

export const NO_ATTEMPTS: CutAttempts = { rejectedSinceMs: undefined, mayBeStored: false }

export function afterFailure(before: CutAttempts, failure: Failure, nowMs: number): CutAttempts {
  return {
    rejectedSinceMs: isUnavailable(failure) ? undefined : (before.rejectedSinceMs ?? nowMs),
    mayBeStored: before.mayBeStored || failure.kind !== 'conflict',
  }
}

/**
 * Whether the store has rejected the cut for `retryLimitMs`, which comes from the save policies of its members. A cut that
 * is given up ends its group. An outage restarts the count, and a single rejection is not enough, because a store that is
 * recovering may fail in any way.
 */
export function isGivenUp({ rejectedSinceMs }: CutAttempts, nowMs: number, retryLimitMs: number): boolean {
  return rejectedSinceMs !== undefined && nowMs - rejectedSinceMs >= retryLimitMs
}
