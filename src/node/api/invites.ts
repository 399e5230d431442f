import { InvalidArgumentError, TrustChangeRefusedError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import { type InviteEntry, SERVER_ROLES, type ServerRole } from '../../mesh/trust/core/entries.js'
import { type InviteState, stateOfInvite } from '../../mesh/trust/core/rules.js'
import { createInvite, inviteIdOf, revokeInvite } from '../../mesh/trust/invites.js'
import type { NodeCore } from '../node-core.js'
import { encodeToken, MAX_TOKEN_ADDRESSES } from './token.js'

/** The terms of a token. */
export interface InviteOptions extends StrongOptions {
  /** Default 'voter'. 'observer' needs a mesh whose secret was rotated at least once. */
  readonly role?: ServerRole
  /** How many servers may join with it; default 1, at most 1,000. */
  readonly uses?: number
  /** The token's lifetime in milliseconds. The default is one day and the maximum is 365 days. */
  readonly ttlMs?: number
}

/** The mesh's record of a token. It does not contain the token and cannot be used to join. */
export interface Invite {
  /** Twelve hex digits, for `revoke`. */
  readonly id: string
  /** The role given to servers that join with the token. */
  readonly role: ServerRole
  /** Whether the token can still be used. */
  readonly state: InviteState
  /** How many more servers may join. */
  readonly usesLeft: number
  /** The expiry time in milliseconds since the Unix epoch, by the clock that the servers agree on. */
  readonly expiresAtMs: number
  /** The server that created the invite. */
  readonly by: string
}

/** A new invite. */
export interface CreatedInvite extends Invite {
  /**
   * The token for `redeemInvite` or `silo-mesh join`. Treat it like a password. The property is not enumerable,
   * which keeps it out of logs.
   */
  readonly token: string
}

const DAY_MS = 86_400_000
const LONGEST_TTL_MS = 365 * DAY_MS
export const MAX_INVITE_USES = 1_000

/** `node.invites`: tokens with which servers join. They are in the strong keys, so changes need a majority. */
export class Invites {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Makes a token. It holds addresses and public keys of live servers and a proof, but not the mesh secret.
   * @throws TrustChangeRefusedError when no server can be dialled; InvalidArgumentError, OverloadedError, NoQuorumError
   */
  async create(options: InviteOptions = {}): Promise<CreatedInvite> {
    requireKnownOptions('invites.create', options, {
      role: true,
      uses: true,
      ttlMs: true,
      timeoutMs: true,
      signal: true,
    })
    const { role = 'voter', ttlMs = DAY_MS, uses = 1 } = options
    if (!SERVER_ROLES.includes(role))
      throw new InvalidArgumentError(`role: one of ${SERVER_ROLES.join(', ')}`)
    if (!Number.isInteger(uses) || uses < 1 || uses > MAX_INVITE_USES)
      throw new InvalidArgumentError(`uses: a whole number from 1 to ${MAX_INVITE_USES}`)
    if (!Number.isFinite(ttlMs) || ttlMs < 1 || ttlMs > LONGEST_TTL_MS)
      throw new InvalidArgumentError('ttlMs: from 1 ms to 365 days')
    const { config, directory, trust, view } = this.#core
    const { clusterId, swarm } = config
    if (role === 'observer' && !trust.parts.entries.rotation())
      throw new TrustChangeRefusedError(
        'an observer would learn the original mesh secret, which still allows writing: run `silo-mesh key rotate` first',
      )
    const records = view.liveServers().flatMap((server) => directory.get(server) ?? [])
    const named = records.filter(({ address }) => swarm || address !== '').slice(0, MAX_TOKEN_ADDRESSES)
    if (named.length === 0)
      throw new TrustChangeRefusedError(
        'no server of this mesh listens: set listen or swarm on one, and restart it',
      )
    const { entry, proof } = await createInvite(trust.parts, { role, ttlMs, uses }, options)
    const token = encodeToken({
      cluster_id: clusterId,
      addresses: named.map(({ address }) => address).filter((address) => address !== ''),
      server_keys: named.map(({ publicKey }) => publicKey),
      proof,
      swarm: swarm && { topic: swarm.topic, dht: [...swarm.dht] },
    })
    return Object.defineProperty({ ...this.#describe(entry), token }, 'token', { enumerable: false })
  }

  /** Lists the invites in this server's copy of the strong keys, ordered by expiry time. */
  list(): Invite[] {
    const invites = [...this.#core.trust.parts.entries.invites().values()].map((entry) =>
      this.#describe(entry),
    )
    return invites.sort((left, right) => left.expiresAtMs - right.expiresAtMs)
  }

  /**
   * Revokes a token. Servers that have already joined with it stay members.
   * @throws NotFoundError, NoQuorumError, OutcomeUnknownError
   */
  async revoke(id: string, options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('invites.revoke', options, { timeoutMs: true, signal: true })
    // The message must not repeat a token that was given by mistake.
    if (typeof id !== 'string' || !/^[0-9a-f]{12}$/.test(id))
      throw new InvalidArgumentError('id: twelve hex digits, as `silo-mesh invite list` shows them')
    await revokeInvite(this.#core.trust.parts, id, options)
  }

  #describe(entry: InviteEntry): Invite {
    const { by, expiresAtMs, fingerprint, role, usesLeft } = entry
    const state = stateOfInvite(entry, this.#core.trust.parts.nowMs())
    return { id: inviteIdOf(fingerprint), role, state, usesLeft, expiresAtMs, by }
  }
}
