import type { VectorClock } from '../base/model/event.js'

/**
 * Which saves a state includes: server id → number of that server's last save. `compareClocks` compares two of them.
 */
export type StateVersion = VectorClock

/** A state as a host saves it. */
export interface SavedState<State> {
  /** The host's own data. */
  readonly state: State
  /**
   * Store this with the data and return it from `load`. It is undefined if unknown, as for a file saved without one.
   */
  readonly version: StateVersion | undefined
}

/** A host's own way to load and save. */
export interface PersistenceProvider<State> {
  /**
   * Returns what was saved last; undefined when nothing was. What it throws is reported, and counts as nothing saved.
   */
  load(): Promise<SavedState<State> | undefined>
  /** Saves the state atomically. */
  save(saved: SavedState<State>): Promise<void>
}

/** Turns a state into bytes and back. */
export interface StateCodec<State> {
  /** Gives the bytes of a state, at most 4 MiB. */
  encode(state: State): Uint8Array
  /** Reads what `encode` has written, perhaps in an earlier version of the host. It may throw. */
  decode(bytes: Uint8Array): State
}

/** Most servers that a version names; beyond that it omits those with the fewest saves. */
export const MAX_VERSION_ENTRIES = 1_024

/** Returns the least version that includes both. */
export function joinVersions(first: StateVersion, second: StateVersion): StateVersion {
  const joined: Record<string, number> = Object.assign(Object.create(null), first)
  for (const [server, save] of Object.entries(second)) joined[server] = Math.max(joined[server] ?? 0, save)
  return bounded(joined)
}

/** The version of the next save of a server on top of another one. */
export function nextVersion(version: StateVersion, server: string): StateVersion {
  return bounded(
    Object.assign(Object.create(null), version, { [server]: (version[server] ?? 0) + 1 }),
    server,
  )
}

/**
 * Truncates a version to its size limit. Dropping an entry can at worst cause a false conflict, but the saving
 * server's entry must stay, or its new save would look like the previous one.
 */
function bounded(version: StateVersion, saving?: string): StateVersion {
  const entries = Object.entries(version)
  if (entries.length <= MAX_VERSION_ENTRIES) return version
  const rank = ([server, save]: [string, number]) => (server === saving ? Number.POSITIVE_INFINITY : save)
  entries.sort((first, second) => rank(second) - rank(first))
  return Object.fromEntries(entries.slice(0, MAX_VERSION_ENTRIES))
}
