/** What the hellos of lasting servers say about where they run, and the servers that ask for a member's name with another key. */

import type { Clock } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import type { Successor, Whereabouts } from './core/evidence.js'
import { RECONNECT_MAX_MS } from './link-manager-options.js'

/** Begins the feature by which a lasting server names its machine. */
const MACHINE_FEATURE = 'machine:'
/** In a hello, it says that the platform ends a server's process before it starts another one of that name. */
const ONLY_PROCESS_FEATURE = 'only-process'
/** In a hello, it says that the data directory still has the journal from before a retirement. */
export const WAS_RETIRED_FEATURE = 'was-retired'
/** A refused server keeps dialling, so one that has not been seen for this long has gone. */
const SIGHTING_LASTS_MS = 3 * RECONNECT_MAX_MS

export function whereaboutsFeatures({ isOnlyProcess, machine }: Whereabouts): string[] {
  if (machine === undefined) return []
  return [MACHINE_FEATURE + machine, ...(isOnlyProcess ? [ONLY_PROCESS_FEATURE] : [])]
}

export function whereaboutsIn(features: Iterable<string>): Whereabouts {
  const all = [...features]
  return {
    machine: all.find((feature) => feature.startsWith(MACHINE_FEATURE))?.slice(MACHINE_FEATURE.length),
    isOnlyProcess: all.includes(ONLY_PROCESS_FEATURE),
  }
}

export class Successors {
  /** There is at most one entry for each member, and it lapses after `SIGHTING_LASTS_MS`. */
  private readonly sightings = new Map<string, Successor>()
  /** When a server with a copy of its mesh last asked for each name. There is at most one entry for each member. */
  private readonly withoutKeyAtMs = new Map<string, number>()
  /** Called at each sighting of an empty server. */
  onSeen: () => void = () => undefined

  constructor(private readonly clock: Clock) {}

  seen(server: string, features: readonly string[], publicKey: Uint8Array): void {
    const lastSeenMs = this.clock.monotonicMs()
    const before = this.waiting().get(server)
    const firstSeenMs = before && sameBytes(before.publicKey, publicKey) ? before.firstSeenMs : lastSeenMs
    const wasRetired = features.includes(WAS_RETIRED_FEATURE)
    this.sightings.set(server, { ...whereaboutsIn(features), publicKey, wasRetired, firstSeenMs, lastSeenMs })
    this.withoutKeyAtMs.delete(server)
    this.onSeen()
  }

  seenWithoutKey(server: string): void {
    this.withoutKeyAtMs.set(server, this.clock.monotonicMs())
  }

  /** Whether the latest server to ask for the name still has its data directory, and is still asking. */
  hasLostOnlyKey(server: string): boolean {
    const atMs = this.withoutKeyAtMs.get(server)
    return atMs !== undefined && this.clock.monotonicMs() - atMs <= SIGHTING_LASTS_MS
  }

  /** A server of that name has been admitted. */
  linked(server: string): void {
    this.sightings.delete(server)
    this.withoutKeyAtMs.delete(server)
  }

  waiting(): ReadonlyMap<string, Successor> {
    const sinceMs = this.clock.monotonicMs() - SIGHTING_LASTS_MS
    for (const [server, { lastSeenMs }] of this.sightings)
      if (lastSeenMs < sinceMs) this.sightings.delete(server)
    return this.sightings
  }
}
