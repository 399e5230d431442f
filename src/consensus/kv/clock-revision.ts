import { EPOCH_REVISIONS } from './limits.js'

/** Revisions that follow the clock count from 2026-01-01. */
const FIRST_MS = 1_767_225_600_000
const HOUR_MS = 3_600_000
/** The year 2085. A clock that shows a later time must still leave room below `MAX_RAISED_REVISION`. */
const LAST_MS = FIRST_MS + 2 ** 19 * HOUR_MS

/** About 1,193, which is far more than any store writes in a millisecond. */
export const REVISIONS_PER_MS = EPOCH_REVISIONS / HOUR_MS

/** The nearest time that has a revision. */
export function clampedTime(wallMs: number): number {
  return Math.min(Math.max(Math.floor(wallMs), FIRST_MS), LAST_MS)
}

/** The revision that a store which follows the clock has reached at a time. */
export function clockRevision(wallMs: number): number {
  return Math.floor((clampedTime(wallMs) - FIRST_MS) * REVISIONS_PER_MS)
}
