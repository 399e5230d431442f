/**
 * The life of a save session, and the snapshot that its next save stores.
 *
 * A save and the storages have no common transaction. A session therefore admits moves only while the stored save has
 * one of its *marks*, which are positions in the undo log. It keeps its *scope*, the player or chunk, locked until none
 * of its writes can take effect. `SessionState` follows those steps. A session in the node's process also takes the
 * snapshots, and `Session` adds the two cases in which one is taken before its save has its turn: a logout, because the
 * game then discards the state, and a *hold*, the pause in which a backup *pins* the snapshots of all sessions at one
 * moment. `advance` only records events, and `nextSave` makes the decision. Its rules are:
 *
 * 1. Snapshots reach the store in the order in which they were taken.
 * 2. During a hold, only the pinned snapshot reaches the store.
 * 3. Once the last snapshot is taken, the live state is never read again.
 * 4. A session that is *tied* to others by an unstored deal (`ties.ts`) stores by itself only what it had taken before.
 */

import { assertInvariant } from '../../base/model/errors.js'

/**
 * The states of a save session, whether its game runs in this process or uses the game API. docs/internals/saves.md has
 * the diagram.
 *
 * - 'loading': the stored save is being handed over by its owner, the server that wrote it.
 * - 'claiming': the owner has not handed the save over, and the session is writing it back unchanged to fence that
 *   owner.
 * - 'opening': the game has the state, but no save of that state is stored, so a crash could not undo a move.
 * - 'open': the stored save names this session. Moves are admitted.
 * - 'overdue': a move has been unsaved for too long, so further moves are refused.
 * - 'closing': the last save is being written.
 * - 'draining': the session is over, but keeps its scope locked while one of its callbacks can still take effect.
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

/** How far a logout has come with its last snapshot. */
export type LogoutState<Snapshot, Save> =
  /** An operation is in flight, or the session has no inventory, so the snapshot waits for the last save's turn. */
  | { readonly kind: 'due'; readonly snapshot?: undefined }
  /** The snapshot has no mark yet. The scope refuses operations by now, so none can fall between the snapshot and its mark. */
  | { readonly kind: 'taken'; readonly snapshot: Snapshot }
  | { readonly kind: 'marked'; readonly snapshot: Snapshot; readonly save: Save }
  /** If `snapshot` is set, taking it has succeeded, and only making its mark has failed. */
  | { readonly kind: 'failed'; readonly snapshot: Snapshot | undefined; readonly error: unknown }

/**
 * What backups have pinned. Both fields can be set, if a slow store leaves one backup's snapshot waiting until the next
 * finds a logout.
 */
export interface BackupState<Save> {
  /** A snapshot that the save request `by` stores instead of taking a new one. */
  readonly pinned: { readonly save: Save; readonly by: object } | undefined
  /** Whether the backup needs the logout, and so must not delay it. */
  readonly includesLogout: boolean
}

export interface Session<Snapshot, Save> {
  readonly state: SessionState
  /** Undefined until the session is closed. */
  readonly logout: LogoutState<Snapshot, Save> | undefined
  readonly hold: BackupState<Save>
}

export const NEW_SESSION: Session<never, never> = {
  state: 'loading',
  logout: undefined,
  hold: { pinned: undefined, includesLogout: false },
}

export type SavingEvent<Snapshot, Save> =
  | { readonly kind: SessionEvent }
  /** The last snapshot is taken. If it already had a mark, that mark is discarded. */
  | { readonly kind: 'last-taken'; readonly snapshot: Snapshot }
  | { readonly kind: 'last-marked'; readonly save: Save }
  | { readonly kind: 'last-failed'; readonly error: unknown }
  | { readonly kind: 'pinned'; readonly save: Save; readonly by: object }
  /** The save request `by` has picked up the pinned snapshot, or has failed before it could. */
  | { readonly kind: 'unpinned'; readonly by: object }
  | { readonly kind: 'logout-pinned' }

/** @throws InvariantViolation if the event cannot happen in that state */
export function advance<Snapshot, Save>(
  session: Session<Snapshot, Save>,
  event: SavingEvent<Snapshot, Save>,
): Session<Snapshot, Save> {
  const { hold, logout, state } = session
  switch (event.kind) {
    case 'close':
      return { ...session, state: nextState(state, 'close'), logout: { kind: 'due' } }
    case 'last-taken':
      assertInvariant(logout !== undefined, 'U2', 'only a closed session has a last snapshot')
      return { ...session, logout: { kind: 'taken', snapshot: event.snapshot } }
    case 'last-marked':
      assertInvariant(logout?.kind === 'taken', 'U2', 'the last mark must follow the last snapshot')
      return { ...session, logout: { kind: 'marked', snapshot: logout.snapshot, save: event.save } }
    case 'last-failed':
      return { ...session, logout: { kind: 'failed', snapshot: logout?.snapshot, error: event.error } }
    case 'pinned':
      return { ...session, hold: { ...hold, pinned: { save: event.save, by: event.by } } }
    case 'unpinned':
      return hold.pinned?.by === event.by ? { ...session, hold: { ...hold, pinned: undefined } } : session
    case 'logout-pinned':
      return { ...session, hold: { ...hold, includesLogout: true } }
    default:
      return { ...session, state: nextState(state, event.kind) }
  }
}

export type NextSave<Save> =
  /** The save waits for the end of a backup's hold. */
  | { readonly kind: 'held' }
  | { readonly kind: 'pinned'; readonly save: Save; readonly by: object }
  /** The save is left to the group of sessions to which this one is tied. */
  | { readonly kind: 'tied' }
  /** The save takes an ordinary snapshot of the live state. */
  | { readonly kind: 'live' }
  /** The last snapshot has yet to be taken or marked. */
  | { readonly kind: 'due' }
  | { readonly kind: 'marked'; readonly save: Save }
  | { readonly kind: 'failed'; readonly error: unknown }

/** Decides what a save stores when its turn has come. One that was requested before the logout is not `isLast`. */
export function nextSave<Save>(
  { hold, logout }: Session<unknown, Save>,
  {
    isGateClosed,
    isLast,
    isTied,
  }: { readonly isTied: boolean; readonly isGateClosed: boolean; readonly isLast: boolean },
): NextSave<Save> {
  if (hold.pinned) return { kind: 'pinned', ...hold.pinned }
  if (isTied) return { kind: 'tied' }
  if (isGateClosed && !hold.includesLogout) return { kind: 'held' }
  if (logout === undefined || (logout.kind === 'due' && !isLast)) return { kind: 'live' }
  return logout.kind === 'taken' ? { kind: 'due' } : logout
}
