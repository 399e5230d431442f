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
  /** When the first attempt began after whose failure the save could have been given up. */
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

/** A login on this server or on another is waiting for the save. */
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
 * Decides what follows a failed attempt. No later save would make up for the last one, so it is repeated. Beyond the policy's
 * patience it is held, which releases the caller of `close` and takes memory.
 */
export function afterFailedAttempt(
  policy: SavePolicy,
  before: Logout,
  { isOutage, mayGiveUp }: { readonly isOutage: boolean; readonly mayGiveUp: boolean },
): { readonly logout: Logout; readonly verdict: 'repeat' | 'hold' | 'give-up' } {
  const { attemptMs } = before
  const outageMs = isOutage ? attemptMs : before.outageMs
  if (!mayGiveUp) return { logout: { ...before, outageMs }, verdict: 'repeat' }
  const failingSinceMs = before.failingSinceMs ?? attemptMs
  const logout = { ...before, outageMs, failingSinceMs }
  if (attemptMs - failingSinceMs < policy.patienceMs) return { logout, verdict: 'repeat' }
  return { logout, verdict: givesWayToLogin(policy, logout) ? 'give-up' : 'hold' }
}

/**
 * Whether a session gives its last save up, so that the player can go on from the stored one. It never does while nobody asks.
 * A save that may be taken over need not be given up for another server, whose swap is the best proof that the store works there.
 */
function givesWayToLogin({ allowsTakeOver, patienceMs }: SavePolicy, logout: Logout): boolean {
  const { askedElsewhereMs, askedElsewhereSinceMs, askedHereMs, attemptMs, previousAttemptMs } = logout
  const isAwaitedElsewhere = askedElsewhereMs >= previousAttemptMs && !allowsTakeOver
  // A store that is coming back may fail a write in any way, so only a lasting rejection counts as one.
  const isRejected = attemptMs - logout.outageMs >= patienceMs
  if (isRejected) return isAwaitedElsewhere || askedHereMs >= previousAttemptMs
  // A server that asks has just read the store, so after this long the outage concerns only this one.
  return isAwaitedElsewhere && askedElsewhereMs - askedElsewhereSinceMs >= patienceMs
}
