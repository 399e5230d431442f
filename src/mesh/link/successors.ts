/** What the hellos of lasting servers say about where they run, and the empty servers that ask for a member's name. */
import type { Clock } from '../../base/ports/environment.js'
import { RECONNECT_MAX_MS } from './link-manager-options.js'

/** Begins the feature by which a lasting server names its machine. */
const MACHINE_FEATURE = 'machine:'
/** In a hello, it says that the platform ends a server's process before it starts another one of that name. */
const ONLY_PROCESS_FEATURE = 'only-process'
/** A refused server keeps dialling, so one that has not been seen for this long has gone. */
const SIGHTING_LASTS_MS = 3 * RECONNECT_MAX_MS

export interface Whereabouts {
  /** Undefined unless the server is lasting, and of a release that says so. */
  readonly machine: string | undefined
  readonly isOnlyProcess: boolean
}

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

/** A *successor* is a server that has never loaded its mesh, and is refused because a member with another key has its name. */
export class Successors {
  /** There is at most one entry for each member, and it lapses after `SIGHTING_LASTS_MS`. */
  private readonly sightings = new Map<string, Whereabouts & { readonly atMs: number }>()
  /** Called at each sighting. */
  onSeen: () => void = () => undefined

  constructor(private readonly clock: Clock) {}

  seen(server: string, features: readonly string[]): void {
    this.sightings.set(server, { ...whereaboutsIn(features), atMs: this.clock.monotonicMs() })
    this.onSeen()
  }

  /** A server of that name has been admitted. */
  linked(server: string): void {
    this.sightings.delete(server)
  }

  waiting(): ReadonlyMap<string, Whereabouts> {
    const sinceMs = this.clock.monotonicMs() - SIGHTING_LASTS_MS
    for (const [server, { atMs }] of this.sightings) if (atMs < sinceMs) this.sightings.delete(server)
    return this.sightings
  }
}
