import { SiloMeshError } from './errors.js'

/** Why a token did not let a server join. */
export type JoinRefusal =
  | 'unknown'
  | 'used-up'
  | 'expired'
  | 'revoked'
  | 'name-in-use'
  | 'no-quorum'
  | 'busy'
  | 'unreachable'
  | 'other-mesh'

const ASK_AGAIN = 'Get a new one with `silo-mesh invite`'

export const JOIN_REFUSALS: Readonly<Record<JoinRefusal, string>> = {
  unknown: `the mesh does not know this token: it was altered, or a server was removed since. ${ASK_AGAIN}`,
  'used-up': `this token is used up. ${ASK_AGAIN}`,
  expired: `this token has expired. ${ASK_AGAIN}`,
  revoked: `this token was revoked. ${ASK_AGAIN}`,
  'name-in-use':
    'the name belongs to a server with another key. Take another name. If this server has lost its disk, run `silo-mesh release` with its name on another server, and repeat',
  'no-quorum': 'no majority of the strong group answers. Repeat later with the same token and directory',
  busy: 'the mesh is busy with other tokens, or with a rotation. Repeat with the same token and directory',
  unreachable: 'no server that the token names answers. Check the network, and repeat',
  'other-mesh': `the server that answers has no key that the token names, so it may belong to another mesh. ${ASK_AGAIN}`,
}

/** A token did not let this server join, and the server has got no secret. */
export class JoinRefusedError extends SiloMeshError {
  readonly code = 'JOIN_REFUSED'
  readonly retryable: boolean

  constructor(
    /** Why not. */
    readonly reason: JoinRefusal,
    options?: ErrorOptions,
  ) {
    super(JOIN_REFUSALS[reason], options)
    this.retryable = reason === 'no-quorum' || reason === 'busy' || reason === 'unreachable'
  }
}

/** This mesh cannot make that invite, rotation or removal as it is. The message says what to do. Nothing has changed. */
export class TrustChangeRefusedError extends SiloMeshError {
  readonly code = 'TRUST_CHANGE_REFUSED'
  readonly retryable = false
}

/** This server is an observer, so it writes nothing. */
export class ObserverError extends SiloMeshError {
  readonly code = 'OBSERVER'
  readonly retryable = false

  constructor() {
    super('this server is an observer, and only reads: write on another server')
  }
}
