import { sameBytes } from '../../../base/util/same-bytes.js'
import type { Successor, WitnessedEnd } from '../../link/core/evidence.js'

/** Where nobody can watch the port, only a short time keeps a further process from having played in between. */
const DECLARED_WITHIN_MS = 60_000

/** What a server knows about a member whose name an empty server asks for. */
export interface ReplacementFacts {
  readonly successor: Successor
  readonly isHeard: boolean
  /** Undefined unless this server heard the member's last process until that ended. */
  readonly end: WitnessedEnd | undefined
  /** A process that has been linked for less time may still have held back the writes of an earlier one. */
  readonly leastSteadyMs: number
  /** The other servers whose disks may be missing too. */
  readonly otherMissing: readonly string[]
  /** The member's worlds that this server does not keep on a disk. Hearing the member says nothing about its writes there. */
  readonly foreignWorlds: readonly string[]
  /** The members of a release whose retirements wait for every stopped server. */
  readonly olderMembers: readonly string[]
}

/**
 * Says why the member must not be retired unasked, or returns undefined if it may (invariant F16). A retired server that still
 * plays doubles its items, and so does one that has played unheard on a volume that has merely failed to mount since.
 */
export function obstacleToReplacement(facts: ReplacementFacts): string | undefined {
  const { end, foreignWorlds, olderMembers, otherMissing, successor } = facts
  if (olderMembers.length > 0) return `${olderMembers.join(', ')} must be upgraded first`
  if (successor.machine === undefined) return 'the new server is not a lasting one'
  if (successor.wasRetired) return 'the new server runs on a directory that was retired before'
  if (facts.isHeard) return 'the former process was heard a moment ago'
  if (!end || end.steadyMs < facts.leastSteadyMs)
    return 'this server did not hear the former process until it ended, so that may have played on'
  const doubt = successor.isOnlyProcess ? doubtOfTime(successor, end) : doubtOfPlace(successor, end)
  if (doubt !== undefined) return doubt
  if (otherMissing.length > 0) return `the disk of ${otherMissing.join(', ')} may be missing too`
  if (foreignWorlds.length > 0)
    return `this server does not host ${foreignWorlds.join(', ')}, whose last writes may be on no other disk`
  return undefined
}

function doubtOfPlace(successor: Successor, end: WitnessedEnd): string | undefined {
  if (successor.machine !== end.machine) return 'the new server runs on another machine'
  if (!end.isPortInSight)
    return 'the port of the former process has not been in sight ever since, so that may have played on'
  if (!end.occupant || !sameBytes(end.occupant, successor.publicKey))
    return 'the new server does not listen on the port of the former process'
  return undefined
}

function doubtOfTime({ firstSeenMs }: Successor, { atMs }: WitnessedEnd): string | undefined {
  if (firstSeenMs < atMs) return 'the new server has run beside the former process'
  if (firstSeenMs > atMs + DECLARED_WITHIN_MS)
    return 'the new server has come so late that another process may have played in between'
  return undefined
}
