import { TrustChangeRefusedError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { pause } from '../../base/util/deadline.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { DEFAULT_STRONG_TIMEOUT_MS, type StrongOptions } from '../../consensus/group/strong-keys.js'
import {
  BINDING_PREFIX,
  GROUP_MEMBERS_KEY,
  INVITE_PREFIX,
  ROTATION_KEY,
} from '../../consensus/kv/group-keys.js'
import type { Plan } from '../../consensus/registry/attempts.js'
import { put } from '../../consensus/registry/values.js'
import { planRetirement } from '../membership/retire.js'
import { changeRecords } from '../membership/retirement-parts.js'
import { encodeRotation, KEY_BYTES, MAX_UNBOUND_KEYS } from './core/entries.js'
import { isKnownKey, keepsMajority } from './core/rules.js'
import { fingerprintOf } from './key-ring.js'
import type { TrustParts } from './trust-parts.js'

/** How long a rotation waits for the keys of new members, and at most half of its timeout. */
const KEYS_MS = 2_500
const LOOK_EVERY_MS = 50

/** Draws the next secret. Only its fingerprint goes into the strong keys. */
export function planRotation(parts: TrustParts, without: readonly string[] = []): Plan {
  const { entries, environment, exchange, ring } = parts
  const generation = Math.max(entries.rotation()?.generation ?? 0, ring.generation) + 1
  const bytes = environment.random.bytes(KEY_BYTES)
  exchange.propose({ generation, bytes })
  const rotation = { generation, fingerprint: fingerprintOf(bytes), unbound: unboundKeys(parts, without) }
  return {
    // Fail if the group has grown in the meantime, because the new members' keys are not listed.
    comparisons: [ROTATION_KEY, GROUP_MEMBERS_KEY].map((key) => entries.unchanged(key)),
    operations: [put(ROTATION_KEY, encodeRotation(rotation))],
  }
}

/**
 * The keys of trusted members that have no binding. After the first rotation a member cell alone proves nothing,
 * because a server with an old secret may have given one to a peer that was cut off.
 */
function unboundKeys(parts: TrustParts, without: readonly string[]): Uint8Array[] {
  const { directory, entries, exchange, ring, serverId } = parts
  const rotation = entries.rotation()
  const isFirst = rotation === undefined && ring.generation === 0
  const keys = [...directory.members()].flatMap(([server, { publicKey }]) => {
    if (without.includes(server) || isKnownKey(publicKey, entries.binding(server), undefined)) return []
    const hasSecret = server === serverId || ring.sharesOne(exchange.offeredBy(server))
    return isFirst || hasSecret || isKnownKey(publicKey, undefined, rotation) ? [publicKey] : []
  })
  return keys.slice(0, MAX_UNBOUND_KEYS)
}

/** Those of these members of the strong group that a rotation by this server would lock out. */
function lockedOut(parts: TrustParts, members: readonly ReplicaId[]): ReplicaId[] {
  const { directory, entries } = parts
  const unbound = unboundKeys(parts, [])
  return members.filter((member) => {
    const server = serverOfReplica(member)
    const key = directory.members().get(server)?.publicKey
    if (key === undefined) return entries.binding(server) === undefined
    return !isKnownKey(key, entries.binding(server), undefined) && !unbound.some((one) => sameBytes(one, key))
  })
}

/**
 * Waits briefly until the keys of all group members are known. A new server binds its key within a second and may
 * become a voter meanwhile, so learners are awaited too. The wait is bounded, because a server that has died never
 * binds its key.
 */
async function awaitKeys(parts: TrustParts, options: StrongOptions): Promise<StrongOptions> {
  const { clock, scheduler } = parts.environment
  const timeoutMs = options.timeoutMs ?? DEFAULT_STRONG_TIMEOUT_MS
  const startedMs = clock.monotonicMs()
  const spentMs = () => clock.monotonicMs() - startedMs
  // A server that is behind may know other voters.
  await parts.store.barrier(options)
  const isKnown = () => {
    const { learners, voters } = parts.configuration()
    return lockedOut(parts, [...voters, ...learners]).length === 0
  }
  const { signal } = options
  while (!isKnown() && !signal?.aborted && spentMs() < Math.min(KEYS_MS, timeoutMs / 2))
    await pause(scheduler, LOOK_EVERY_MS, signal)
  return { ...options, timeoutMs: Math.max(1, Math.floor(timeoutMs - spentMs())) }
}

/**
 * Refuses a rotation that would lock out a majority, after which the group could not even invite those voters again.
 * @throws TrustChangeRefusedError
 */
function requireKnownVoters(parts: TrustParts, removed: readonly string[]): void {
  const { voters } = parts.configuration()
  const unknown = lockedOut(parts, voters)
  const isLost = (voter: ReplicaId) => unknown.includes(voter) || removed.includes(serverOfReplica(voter))
  if (unknown.length > 0 && !keepsMajority(voters, voters.filter(isLost)))
    throw new TrustChangeRefusedError(
      `this server does not know the keys of the voters ${unknown.map(serverOfReplica).join(', ')} yet, and a new secret would lock them out. Try again when they are linked`,
    )
}

/**
 * Resolves when the rotation is in the strong keys and this server's disk has taken or refused its secret.
 * @throws TrustChangeRefusedError, and the errors of any strong write
 */
export async function rotate(parts: TrustParts, options: StrongOptions): Promise<void> {
  return commit(parts, 'rotation of the mesh secret', await awaitKeys(parts, options), () => {
    requireKnownVoters(parts, [])
    return planRotation(parts)
  })
}

/**
 * Retires the servers, unbinds their keys and rotates the secret in one strong write. It also deletes all invites,
 * since the removed servers may know the tokens.
 * @throws RetirementRefusedError, and the errors of any strong write
 */
export async function remove(
  parts: TrustParts,
  servers: readonly string[],
  options: StrongOptions,
  requireMajority: () => void,
): Promise<void> {
  const { entries, view } = parts
  return commit(parts, `removal of ${servers.join(', ')}`, await awaitKeys(parts, options), () => {
    requireMajority()
    requireKnownVoters(parts, servers)
    // A server that has spent a token and never linked has a binding, and nothing to retire.
    const onlyBound = servers.filter((server) => entries.binding(server) && !view.lastReplicaOf(server))
    const retirement = planRetirement(
      parts,
      servers.filter((server) => !onlyBound.includes(server)),
    )
    const rotation = planRotation(parts, servers)
    return {
      comparisons: [...(retirement?.comparisons ?? []), ...rotation.comparisons],
      operations: [
        ...(retirement?.operations.filter(({ kind }) => kind !== 'delete') ?? []),
        ...servers.map((server) => ({ kind: 'delete', key: BINDING_PREFIX + server }) as const),
        ...rotation.operations,
        { kind: 'delete-prefix', prefix: INVITE_PREFIX },
      ],
    }
  })
}

async function commit(
  parts: TrustParts,
  what: string,
  options: StrongOptions,
  plan: () => Plan,
): Promise<void> {
  await changeRecords(parts, what, options, plan)
  parts.exchange.refresh()
  await parts.ring.saved
}
