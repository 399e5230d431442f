import type { VectorClock } from '../base/model/event.js'

/**
 * Which saves a state includes: the number of the last one of each writer, which is one run of a server. It names up to 512 runs,
 * and then takes about 10 KB as JSON.
 */
export type StateVersion = VectorClock

/** A state as a host saves it. */
export interface SavedState<State> {
  /** The host's own data. */
  readonly state: State
  /**
   * Store this with the data and return it from `load`. It is undefined if unknown, as for a file saved without one.
   * Such a file counts as a concurrent change, and so does one that has missed the changes of 512 server runs.
   */
  readonly version: StateVersion | undefined
}

/** A host's own way to load and save. */
export interface PersistenceProvider<State> {
  /**
   * Returns what was saved last; undefined, or an undefined state, when nothing was. Throw DamagedStateError to have the cluster's copy replace yours.
   * An error with the code ENOENT counts as nothing saved, and a SyntaxError as damage if the cluster has a copy from this server.
   * After any other, your copy is not written until it has been read.
   */
  load(): Promise<SavedState<State> | undefined>
  /**
   * Saves the state atomically.
   * It gets a decoded copy of the state. If the codec does not give back an equal state, it gets the game's own
   * object, and must serialise that before its first `await`.
   */
  save(saved: SavedState<State>): Promise<void>
}

/** Turns a state into bytes and back. */
export interface StateCodec<State> {
  /**
   * Gives the bytes of a state, at most 4 MiB.
   * Equal states must give equal bytes.
   */
  encode(state: State): Uint8Array
  /** Reads what `encode` has written, perhaps in an earlier version of the host. It may throw. */
  decode(bytes: Uint8Array): State
}

/** Merges two states that were changed concurrently. */
export interface StateResolver<State> {
  /** Returns a state with the changes of both. All servers should come to the same one, whichever is `local`. */
  resolve(local: State, remote: State, context: StateConflictContext): State
  /** Whether a person must decide. Then `local` stays, and the conflict is reported. Default: never. */
  requiresManualResolution?(local: State, remote: State): boolean
}

/** Describes a conflict between two concurrently changed states. */
export interface StateConflictContext {
  /** Name of the state in the cluster. */
  readonly key: string
  /** Server id of the server that saved `remote`. */
  readonly writer: string
}

/**
 * Another server's state that needs manual resolution. The next save of a changed state resolves the conflict in favour of
 * that state. If the resolver has thrown, or the state is unchanged, only a save with `resolvesConflicts` does.
 */
export interface StateConflict<State> {
  /** Server id of the server that saved it. */
  readonly writer: string
  /** What that server saved. */
  readonly remote: State
}

/** The state to use from now on, with any problems and conflicts found while merging. */
export interface MergedState<State> {
  /** The state to go on with; undefined when nobody has saved one. */
  readonly state: State | undefined
  /** Where the state came from. 'merged' means that the resolver combined concurrent changes. */
  readonly source: 'none' | 'local' | 'cluster' | 'merged'
  /**
   * What went wrong and was worked around: DamagedStateError, ForeignStateError or OutdatedStateError for the host's own
   * copy, whatever `load`, `save`, the codec or the resolver threw, and why the cluster did not answer.
   */
  readonly problems: readonly unknown[]
  /** States that a person must look at. */
  readonly conflicts: readonly StateConflict<State>[]
}
