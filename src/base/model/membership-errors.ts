import { SiloMeshError } from './errors.js'

/** A server is not retired: it runs, is not known, or is the one that was asked. Nothing has changed. */
export class RetirementRefusedError extends SiloMeshError {
  readonly code = 'RETIREMENT_REFUSED'
  readonly retryable = false

  constructor(
    /** The server that was to be retired. */
    readonly serverId: string,
    /** Why not. */
    readonly reason: 'alive' | 'self' | 'unknown',
    advice: string,
  ) {
    super(`${serverId} is not retired: ${advice}`)
  }
}

/**
 * This server was retired: other servers have taken over what they knew of it. Start it again. It begins as a new server, and
 * what it had not sent is listed in a file of its data directory.
 */
export class ServerRetiredError extends SiloMeshError {
  readonly code = 'SERVER_RETIRED'
  readonly retryable = false
}

/** This server cannot leave the mesh now, and goes on. Nothing has changed. */
export class DepartureRefusedError extends SiloMeshError {
  readonly code = 'DEPARTURE_REFUSED'
  readonly retryable = true

  constructor(
    /** Who or what is missing. */
    readonly reason: 'no-peer' | 'no-quorum' | 'last-voter' | 'last-host' | 'retiring',
    advice: string,
  ) {
    super(`this server does not leave: ${advice}`)
  }
}
