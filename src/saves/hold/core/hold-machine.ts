/**
 * One server's side of a *hold*, the pause of all moves and saves in which a backup copies the mesh and the game's
 * saves at one moment.
 *
 * - 'draining': new logins and asynchronous operations of sessions wait, while those in flight finish.
 * - 'storing': moves are held, and the snapshots that all sessions took in one turn are being stored.
 * - 'held': the stored saves match this server's writes, and neither changes.
 *
 * The backup sends its release only after it has the snapshots of both. A hold that is still 'held' when the release
 * arrives has therefore covered both, and no clocks need to agree (invariant U11).
 */

/** How many ended holds are remembered, so that a late copy of a request cannot begin one again. */
const MAX_ENDED = 16

export type HoldStage = 'draining' | 'storing' | 'held'

export interface HoldState {
  readonly current: { readonly id: string; readonly stage: HoldStage; readonly untilMs: number } | undefined
  /** The holds that have ended, oldest first. */
  readonly ended: readonly { readonly id: string; readonly hasLasted: boolean }[]
}

export type HoldEvent =
  | { readonly kind: 'asked'; readonly id: string; readonly limitMs: number }
  | { readonly kind: 'drained' | 'stored' | 'released'; readonly id: string }
  | { readonly kind: 'time' | 'stopping' }

/**
 * 'lasted': the hold was complete until its release. 'lapsed': it has ended early, or was never complete. 'busy':
 * another hold is under way.
 */
export const HOLD_STATUSES = ['pending', 'held', 'lasted', 'lapsed', 'busy'] as const
export type HoldStatus = (typeof HOLD_STATUSES)[number]

export const NO_HOLD: HoldState = { current: undefined, ended: [] }

export function stepHold(before: HoldState, event: HoldEvent, nowMs: number): HoldState {
  // After a stall, a release may be handled before the overdue timer. A game in another process has gone on by then.
  const state = before.current && nowMs >= before.current.untilMs ? ended(before, false) : before
  const { current } = state
  switch (event.kind) {
    case 'time':
      return state
    case 'stopping':
      return current ? ended(state, false) : state
    case 'asked':
      if (statusOf(state, event.id) !== undefined) return state
      return { ...state, current: { id: event.id, stage: 'draining', untilMs: nowMs + event.limitMs } }
    case 'drained':
      return advanced(state, event.id, 'draining', 'storing')
    case 'stored':
      return advanced(state, event.id, 'storing', 'held')
    case 'released':
      if (current?.id === event.id) return ended(state, current.stage === 'held')
      // The release has overtaken its request, or this server has restarted since.
      return state.ended.some(({ id }) => id === event.id) ? state : remembering(state, event.id, false)
  }
}

/** Returns the status of the hold with this id, or undefined if a request would begin it. */
export function statusOf({ current, ended }: HoldState, id: string): HoldStatus | undefined {
  const past = ended.find((hold) => hold.id === id)
  if (past) return past.hasLasted ? 'lasted' : 'lapsed'
  if (!current) return undefined
  if (current.id !== id) return 'busy'
  return current.stage === 'held' ? 'held' : 'pending'
}

function advanced(state: HoldState, id: string, from: HoldStage, to: HoldStage): HoldState {
  const { current } = state
  return current?.id === id && current.stage === from
    ? { ...state, current: { ...current, stage: to } }
    : state
}

function ended(state: HoldState, hasLasted: boolean): HoldState {
  return remembering({ ...state, current: undefined }, state.current!.id, hasLasted)
}

function remembering(state: HoldState, id: string, hasLasted: boolean): HoldState {
  return { ...state, ended: [...state.ended, { id, hasLasted }].slice(-MAX_ENDED) }
}
