/** When sessions may be tied, and for how long their cut is tried. `ties.ts` explains the terms. */

import type { TogetherRefusal } from '../../base/model/errors.js'
import { isUnavailable } from './store-failures.js'
import type { Failure } from './write-state.js'

/** A session makes no further deal while one has been unstored for so long. That bounds what a crash takes back. */
export const MAX_UNSTORED_MS = 2_000
/** The time that a game has to repair a state which cannot be saved, before its session or its group ends. */
export const REPAIR_MS = 10_000
/** A group waits only this long for a game that does not listen for failures, because all its members refuse deals meanwhile. */
export const SHORT_REPAIR_MS = 2_000
/** The snapshots of a cut are taken in one turn of the game's thread. */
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
  /** The age of its oldest deal that is not stored, or 0. */
  readonly unstoredMs: number
  /** As `SaveLag.problem`. */
  readonly problem: string | undefined
}

/** A session whose saves fail is refused too, because it would keep its partners from being saved. */
export function objectionToMember({ key, problem, unstoredMs }: MemberFacts): Refusal | undefined {
  if (problem === undefined && unstoredMs < MAX_UNSTORED_MS) return undefined
  const why = problem ?? `a deal has been waiting for ${Math.round(unstoredMs)} ms`
  return { reason: 'unsaved', detail: `earlier changes of ${key} are not stored yet (${why})` }
}

/** `named` has the bytes of each save that the call names, and `joined` those of the whole group that it would make. */
export function objectionToSize(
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
  /** Only a conflict says that an attempt had no effect. */
  readonly mayBeStored: boolean
}

export const NO_ATTEMPTS: CutAttempts = { rejectedSinceMs: undefined, mayBeStored: false }

export function afterFailure(before: CutAttempts, failure: Failure, nowMs: number): CutAttempts {
  return {
    rejectedSinceMs: isUnavailable(failure) ? undefined : (before.rejectedSinceMs ?? nowMs),
    mayBeStored: before.mayBeStored || failure.kind !== 'conflict',
  }
}

/** An outage never gives a cut up. A store that is coming back may fail in any way, so only a lasting rejection does. */
export function isGivenUp({ rejectedSinceMs }: CutAttempts, nowMs: number, patienceMs: number): boolean {
  return rejectedSinceMs !== undefined && nowMs - rejectedSinceMs >= patienceMs
}
