/**
 * Decides which of two overlapping logins of one save prevails (invariant U24). Servers compare how long ago each began, so no
 * wall clock matters. An age has grown by the time its request arrives, so a login may pass for newer than it is, but never for older.
 */

import { ScopeClosedError } from '../../base/model/errors.js'

/** When a login began. The number orders the logins of one server that begin in the same instant. */
export interface LoginStart {
  readonly atMs: number
  readonly number: number
}

/**
 * How far a session has come for which a login may have to give way. It is 'none' for one that is ending, or that is only for an
 * offline player.
 */
export type Precedence = 'none' | 'logging-in' | 'playing'

/**
 * What a login does about the session that has its save. It gives up only once the newer login has succeeded, because that may
 * still fail, and both would then have lost.
 */
export function judgeRival(precedence: Precedence, isNewer: boolean): 'end-it' | 'wait' | 'give-up' {
  if (precedence === 'none' || !isNewer) return 'end-it'
  return precedence === 'playing' ? 'give-up' : 'wait'
}

export function overtakenError(scope: string, server: string): ScopeClosedError {
  return new ScopeClosedError(`the login of ${scope} has ended: a later one on ${server} has overtaken it`)
}
