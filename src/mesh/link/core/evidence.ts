/** What the links know about a server that has returned empty, and about its former process. */

export interface Whereabouts {
  /** Undefined unless the server is lasting, and of a release that says so. */
  readonly machine: string | undefined
  readonly isOnlyProcess: boolean
}

/** A server that has never loaded its mesh, and is refused because a member with another key has its name. */
export interface Successor extends Whereabouts {
  readonly publicKey: Uint8Array
  readonly wasRetired: boolean
  /** The monotonic times at which it was first and last refused. */
  readonly firstSeenMs: number
  readonly lastSeenMs: number
}

/** The end of a process that was heard until its side closed the link. */
export interface WitnessedEnd {
  readonly machine: string
  /** The monotonic time of the end. */
  readonly atMs: number
  /** For how long before its end the process had been heard without a gap. */
  readonly steadyMs: number
  /** Whether the process's own port has been reachable ever since, and its server has not listened there. */
  readonly isPortInSight: boolean
  /** The key of the server that answered the latest knock at that port. */
  readonly occupant: Uint8Array | undefined
}
