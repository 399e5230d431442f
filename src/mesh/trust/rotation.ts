import type { StrongOptions } from '../../structure/group/strong-store.js'
import { BINDING_PREFIX, INVITE_PREFIX, ROTATION_KEY } from '../../structure/kv/group-keys.js'
import { change, type Plan } from '../../structure/registry/attempts.js'
import { planRetirement } from '../membership/retire.js'
import { encodeRotation, KEY_BYTES, MAX_UNBOUND_KEYS } from './core/entries.js'
import { isKnownKey } from './core/rules.js'
import { fingerprintOf } from './key-ring.js'
import type { TrustParts } from './trust-parts.js'
import { put } from './trust-store.js'

/** Draws the next secret. Only its fingerprint goes into the strong store. */
export function planRotation(parts: TrustParts, without: readonly string[] = []): Plan {
  const { entries, environment, exchange, ring } = parts
  const generation = Math.max(entries.rotation()?.generation ?? 0, ring.generation) + 1
  const bytes = environment.random.bytes(KEY_BYTES)
  exchange.propose({ generation, bytes })
  const rotation = { generation, fingerprint: fingerprintOf(bytes), unbound: unboundKeys(parts, without) }
  return {
    comparisons: [entries.unchanged(ROTATION_KEY)],
    operations: [put(ROTATION_KEY, encodeRotation(rotation))],
  }
}

/**
 * Members whose key has no binding. After the first rotation a member cell proves nothing. A server with an old secret may
 * have given one to a peer that was cut off.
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

/** Resolves when the rotation is in the strong store, and its secret on this server's disk. @throws as each strong write */
export function rotate(parts: TrustParts, options: StrongOptions): Promise<void> {
  return commit(parts, 'rotation of the mesh secret', options, () => planRotation(parts))
}

/**
 * One strong write retires the servers, unbinds their keys and rotates the secret. It deletes all invites, since they may
 * know the tokens. @throws RetirementRefusedError, and as each strong write
 */
export async function remove(
  parts: TrustParts,
  servers: readonly string[],
  options: StrongOptions,
  requireMajority: () => void,
): Promise<void> {
  const { entries, store, view } = parts
  // A server that is behind may know other voters.
  await store.barrier(options)
  return commit(parts, `removal of ${servers.join(', ')}`, options, () => {
    requireMajority()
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
        ...(retirement?.operations.filter(({ kind }) => kind === 'put') ?? []),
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
  await change(parts, what, options, plan)
  parts.exchange.refresh()
  await parts.ring.saved
}
