import { JoinRefusedError, SiloMeshError } from '../../base/model/errors.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { BINDING_PREFIX, INVITE_PREFIX } from '../../consensus/kv/group-keys.js'
import { change, type Plan } from '../../consensus/registry/attempts.js'
import { put } from '../../consensus/registry/values.js'
import { encodeBinding, encodeInvite } from './core/entries.js'
import type { JoinAnswer, JoinRequest, Welcome } from './core/join-messages.js'
import { stateOfInvite } from './core/rules.js'
import { inviteIdOf } from './invites.js'
import { fingerprintOf } from './key-ring.js'
import type { TrustParts } from './trust-parts.js'

/** Anybody who reaches the port can send a token, and each one costs a read of the strong group. */
const MAX_JOINS = 8
/** Below the time that a hello may take. */
const JOIN_TIMEOUT_MS = 4_000

/**
 * Answers servers that present a token. The token is spent in a strong write before any secret is sent (invariant
 * Y2).
 */
export class Joins {
  private underWay = 0

  constructor(private readonly parts: TrustParts) {}

  /** `publicKey`: what the sender has proven in the handshake. Never rejects. */
  async answer(request: JoinRequest, publicKey: Uint8Array): Promise<JoinAnswer> {
    if (this.underWay >= MAX_JOINS) return { refusal: 'busy' }
    const { logger } = this.parts
    const fields = { serverId: request.serverId, invite: inviteIdOf(fingerprintOf(request.proof)) }
    this.underWay += 1
    try {
      await change(this.parts, 'join', { timeoutMs: JOIN_TIMEOUT_MS }, () => this.plan(request, publicKey))
      const welcome = this.welcome(request.serverId, publicKey)
      logger.info({ ...fields, role: welcome.role }, 'a server has joined with a token')
      return welcome
    } catch (error) {
      if (!(error instanceof SiloMeshError)) logger.error({ error }, 'a token could not be checked')
      const refusal = error instanceof JoinRefusedError ? error.reason : 'no-quorum'
      logger.warn({ ...fields, reason: refusal }, 'token refused')
      return { refusal }
    } finally {
      this.underWay -= 1
    }
  }

  plan({ proof, serverId }: JoinRequest, publicKey: Uint8Array): Plan | undefined {
    const { entries, nowMs, view } = this.parts
    const fingerprint = fingerprintOf(proof)
    const id = inviteIdOf(fingerprint)
    const invite = entries.invites().get(id)
    if (!invite || !sameBytes(invite.fingerprint, fingerprint)) throw new JoinRefusedError('unknown')
    const bound = entries.binding(serverId)
    // The answer to an earlier attempt was lost.
    if (bound && sameBytes(bound.publicKey, publicKey)) return undefined
    const state = stateOfInvite(invite, nowMs())
    if (state !== 'open') throw new JoinRefusedError(state)
    const owner = view.nameOwner(serverId)
    if (owner && !sameBytes(owner, publicKey)) throw new JoinRefusedError('name-in-use')
    const [inviteKey, bindingKey] = [INVITE_PREFIX + id, BINDING_PREFIX + serverId]
    return {
      comparisons: [entries.unchanged(inviteKey), entries.unchanged(bindingKey)],
      operations: [
        put(inviteKey, encodeInvite({ ...invite, usesLeft: invite.usesLeft - 1 })),
        put(
          bindingKey,
          encodeBinding({ publicKey, role: invite.role, isOnlyInvited: invite.role !== 'observer' }),
        ),
      ],
    }
  }

  private welcome(serverId: string, publicKey: Uint8Array): Welcome {
    const { entries, exchange, ring, settings } = this.parts
    const bound = entries.binding(serverId)
    // An operator may have removed the server since the write.
    if (!bound || !sameBytes(bound.publicKey, publicKey) || !exchange.hasSecret)
      throw new JoinRefusedError('busy')
    // An observer gets no rotated secret, with which it could rejoin under another name and write.
    const rotated = bound.role === 'observer' ? [] : ring.secrets.rotated
    return { role: bound.role, secrets: { first: ring.secrets.first, rotated }, settings }
  }
}
