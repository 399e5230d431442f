import { assertInvariant } from '../../../base/model/errors.js'

/**
 * The states of a save session, whether its game runs in this process or uses the game API. docs/internals/saves.md has
 * the diagram.
 *
 * - 'loading': the stored save is being handed over by its owner.
 * - 'claiming': the owner has not handed the save over, and the session is writing it back unchanged to fence that owner.
 * - 'opening': the game has the state, but no save of that state is stored, so a crash could not undo a move.
 * - 'open': the stored save names this session. Moves are admitted.
 * - 'overdue': a move has been unsaved for too long, so further moves are refused.
 * - 'closing': the last save is being written.
 * - 'draining': the session is over, but holds its scope while one of its callbacks can still take effect.
 * - 'ended': another session may have the scope.
 */
export type SessionState =
  | 'loading'
  | 'claiming'
  | 'opening'
  | 'open'
  | 'overdue'
  | 'closing'
  | 'draining'
  | 'ended'

export type SessionEvent =
  | 'take-over'
  /** The owner saved again before the claim was stored. */
  | 'claim-lost'
  | 'loaded'
  /** A confirmed save of the game API has returned to its owner, whose old mark also covers the new session's moves. */
  | 'resumed'
  | 'saved'
  | 'fell-behind'
  | 'close'
  /** A game in another process has written the last save by itself. */
  | 'closed-by-game'
  | 'end'
  | 'drained'

export const SESSION_TRANSITIONS: Readonly<
  Record<SessionState, Readonly<Partial<Record<SessionEvent, SessionState>>>>
> = {
  loading: { loaded: 'opening', resumed: 'open', 'take-over': 'claiming', end: 'draining' },
  claiming: { loaded: 'opening', 'claim-lost': 'loading', end: 'draining' },
  opening: { saved: 'open', 'closed-by-game': 'ended', end: 'draining' },
  open: {
    saved: 'open',
    'fell-behind': 'overdue',
    close: 'closing',
    'closed-by-game': 'ended',
    end: 'draining',
  },
  overdue: { saved: 'open', close: 'closing', end: 'draining' },
  closing: { end: 'draining' },
  draining: { drained: 'ended' },
  ended: {},
}

/** @throws InvariantViolation if the event cannot happen in that state */
export function nextState(state: SessionState, event: SessionEvent): SessionState {
  const next = SESSION_TRANSITIONS[state][event]
  assertInvariant(next !== undefined, 'U2', `a save session that is ${state} cannot take the step ${event}`)
  return next
}

export function isLoggingIn(state: SessionState): boolean {
  return state === 'loading' || state === 'claiming' || state === 'opening'
}

export function isPlaying(state: SessionState): boolean {
  return state === 'open' || state === 'overdue'
}

export function isOver(state: SessionState): boolean {
  return state === 'draining' || state === 'ended'
}
