/**
 * How far a server takes part in its mesh. docs/operations/monitoring.md has a table.
 *
 * - 'alone': it has not caught up since its start, and has no link.
 * - 'loading': it is linked, and has yet to catch up.
 * - 'ready': it has caught up, or has nobody to wait for. A split does not change that.
 * - 'refused': the mesh knows another server by its name, and no member accepts this one.
 * - 'left': it is stopping, was retired, or has not finished leaving.
 */
export type ServerStanding = 'alone' | 'loading' | 'ready' | 'refused' | 'left'

export const STANDINGS = ['alone', 'loading', 'ready', 'refused', 'left'] as const satisfies ServerStanding[]

export interface StandingFacts {
  readonly isLeaving: boolean
  /** Whether a member has refused this server's name, and none has accepted it since. */
  readonly isNameRefused: boolean
  readonly isLinked: boolean
  readonly hasCaughtUp: boolean
}

export function standingOf({
  hasCaughtUp,
  isLeaving,
  isLinked,
  isNameRefused,
}: StandingFacts): ServerStanding {
  if (isLeaving) return 'left'
  if (isNameRefused) return 'refused'
  if (hasCaughtUp) return 'ready'
  return isLinked ? 'loading' : 'alone'
}
