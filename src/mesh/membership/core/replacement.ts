import type { WitnessedEnd } from '../../link/peer-processes.js'
import type { Whereabouts } from '../../link/successors.js'

/** What a server knows about a member whose name an empty server asks for. */
export interface ReplacementFacts {
  readonly successor: Whereabouts
  readonly isHeard: boolean
  /** Undefined unless this server heard the member's last process until that ended. */
  readonly end: WitnessedEnd | undefined
  /** The other servers whose disks may be missing too. */
  readonly otherMissing: readonly string[]
  /** The member's worlds that no other lasting server hosts and serves. */
  readonly soleWorlds: readonly string[]
  /** The members of a release whose retirements wait for every stopped server. */
  readonly olderMembers: readonly string[]
}

/**
 * Says why the member must not be retired unasked, or returns undefined if it may (invariant F16). A retired server that still
 * plays doubles its items, and so does one that has played unheard on a volume that has merely failed to mount since.
 */
export function obstacleToReplacement(facts: ReplacementFacts): string | undefined {
  const { end, olderMembers, otherMissing, soleWorlds, successor } = facts
  if (olderMembers.length > 0) return `${olderMembers.join(', ')} must be upgraded first`
  if (successor.machine === undefined) return 'the new server is not a lasting one'
  if (facts.isHeard) return 'the former process was heard a moment ago'
  if (!end) return 'this server did not hear the former process until it ended, so that may have played on'
  if (!successor.isOnlyProcess && successor.machine !== end.machine)
    return 'the new server runs on another machine'
  if (!successor.isOnlyProcess && !end.isPortVacant)
    return 'the port of the former process has not been in sight ever since, so that may have played on'
  if (otherMissing.length > 0) return `the disk of ${otherMissing.join(', ')} may be missing too`
  if (soleWorlds.length > 0) return `no other running server hosts ${soleWorlds.join(', ')}`
  return undefined
}
