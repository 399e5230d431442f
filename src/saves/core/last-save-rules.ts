/** Decides for how long the last save of a session is retried, and when it is abandoned so that a waiting login can proceed. */

import type { SavePolicy } from './save-policy.js'

const NEVER = Number.NEGATIVE_INFINITY

/** The attempts to store the last save of a session, and the logins that wait for it. Times are monotonic. */
export interface Logout {
  readonly askedHereMs: number
  readonly askedElsewhereMs: number
  /** When the present series of requests from other servers began. */
  readonly askedElsewhereSinceMs: number
  /** When the present attempt began, and the one before it. */
  readonly attemptMs: number
  readonly previousAttemptMs: number
  /** When the latest attempt began that found the store unavailable. */
  readonly outageMs: number
  /** When the first failed attempt began that had `mayGiveUp`. The retry limit counts from here. */
  readonly failingSinceMs: number | undefined
}

export const NO_LOGOUT: Logout = {
  askedHereMs: NEVER,
  askedElsewhereMs: NEVER,
  askedElsewhereSinceMs: 0,
  attemptMs: NEVER,
  previousAttemptMs: NEVER,
  outageMs: NEVER,
  failingSinceMs: undefined,
}

/** Records that a login, on this server (`isHere`) or another, is waiting for the save. */
export function afterRequest(policy: SavePolicy, logout: Logout, isHere: boolean, nowMs: number): Logout {
  if (isHere) return { ...logout, askedHereMs: nowMs }
  const beginsSeries = nowMs - logout.askedElsewhereMs > policy.requestGapMs
  return { ...logout, askedElsewhereMs: nowMs, ...(beginsSeries && { askedElsewhereSinceMs: nowMs }) }
}

export function withNewAttempt(logout: Logout, nowMs: number): Logout {
  const previousAttemptMs = logout.attemptMs === NEVER ? nowMs : logout.attemptMs
  return { ...logout, attemptMs: nowMs, previousAttemptMs }
}

/**
 * Decides what follows a failed attempt. No later save would make up for the last one, so it is repeated. After the
 * retry limit the verdict is 'background': `close` rejects, and the save stays in memory for further attempts.
 */
export function afterFailedAttempt(
  policy: SavePolicy,
  before: Logout,
  isOutage: boolean,
): { readonly logout: Logout; readonly verdict: 'repeat' | 'background' | 'give-up' } {
  const { attemptMs } = before
  const outageMs = isOutage ? attemptMs : before.outageMs
  const failingSinceMs = before.failingSinceMs ?? attemptMs
  const logout = { ...before, outageMs, failingSinceMs }
  if (attemptMs - failingSinceMs < policy.retryLimitMs) return { logout, verdict: 'repeat' }
  return { logout, verdict: shouldAbandonForLogin(policy, logout) ? 'give-up' : 'background' }
}

/**
 * Whether a session abandons its last save, so that a waiting login can load the stored one. A login on another server
 * does not count if it may take the save over, since it can then proceed without this session.
 */
function shouldAbandonForLogin({ allowsTakeOver, retryLimitMs }: SavePolicy, logout: Logout): boolean {
  const { askedElsewhereMs, askedElsewhereSinceMs, askedHereMs, attemptMs, previousAttemptMs } = logout
  const isAwaitedElsewhere = askedElsewhereMs >= previousAttemptMs && !allowsTakeOver
  // A store that is recovering may fail a write in any way, so a rejection counts only once it has persisted.
  const isRejected = attemptMs - logout.outageMs >= retryLimitMs
  if (isRejected) return isAwaitedElsewhere || askedHereMs >= previousAttemptMs
  // A server that asks has just read the store, so after this long the outage concerns only this one.
  return isAwaitedElsewhere && askedElsewhereMs - askedElsewhereSinceMs >= retryLimitMs
}
