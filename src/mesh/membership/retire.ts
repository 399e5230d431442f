import { RetirementRefusedError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import type { StrongOptions, StrongStore } from '../../consensus/group/strong-store.js'
import { BINDING_PREFIX, RETIREMENT_PREFIX, RETIREMENTS_KEY } from '../../consensus/kv/group-keys.js'
import { change, type Plan } from '../../consensus/registry/attempts.js'
import { decodeRetirement, type Retirement } from './core/retirement.js'
import type { MeshView } from './mesh-view.js'
import { putEntry } from './retirements.js'

/** The most servers in one retirement, since a single strong write has to fence them all. */
export const MAX_RETIRED_AT_ONCE = 32

export interface RetireParts {
  readonly store: StrongStore
  readonly environment: Pick<Environment, 'clock'>
  readonly serverId: string
  readonly view: MeshView
}

/**
 * Fences permanently removed servers in one strong write. The rest of the retirement proceeds automatically.
 * @throws RetirementRefusedError, and the errors of any strong write
 */
export async function retire(
  parts: RetireParts,
  servers: readonly string[],
  options: StrongOptions,
  requireMajority: () => void,
): Promise<void> {
  const { serverId, store, view } = parts
  for (const server of servers) requireGone(server, serverId, view)
  // Without a majority the write would stay uncommitted in a log, and later fence the very voters whose return
  // commits it.
  await store.barrier(options)
  await change(parts, `retirement of ${servers.join(', ')}`, options, () => {
    for (const server of servers) requireGone(server, serverId, view)
    requireMajority()
    return planRetirement(parts, servers)
  })
}

/**
 * Plans the write that fences the servers and frees their names. Returns undefined if they are already retired.
 * @throws RetirementRefusedError
 */
export function planRetirement(
  { serverId, store, view }: RetireParts,
  servers: readonly string[],
): Plan | undefined {
  const due = servers.flatMap((server) => {
    const stored = store.get(RETIREMENT_PREFIX + server)
    const before = stored && decodeRetirement(stored.value)
    const last = view.lastReplicaOf(server)
    // This incarnation is already covered by a concurrent or earlier retirement.
    if (before && (last === undefined || last <= before.last)) return []
    if (before && before.phase !== 'over')
      throw new RetirementRefusedError(
        server,
        'alive',
        `its last retirement is not over, so nothing was changed. Repeat this once 'status' no longer lists it. That needs every member running, ${server} too: if its directory is lost, run \`silo-mesh release ${server}\` and let a new server of that name join`,
      )
    if (last === undefined) throw unknown(server)
    return [{ server, stored, entry: fencedEntry(last, serverId, before) }]
  })
  if (due.length === 0) return undefined
  return {
    comparisons: due.map(({ server, stored }) => ({
      key: RETIREMENT_PREFIX + server,
      target: 'mod-revision',
      operator: '=',
      operand: stored?.modRevision ?? 0,
    })),
    operations: [
      { kind: 'put', key: RETIREMENTS_KEY, value: new Uint8Array(), lease: 0 },
      ...due.map(({ entry, server }) => putEntry(server, entry)),
      ...due.map(({ server }) => ({ kind: 'delete', key: BINDING_PREFIX + server }) as const),
    ],
  }
}

function fencedEntry(last: string, by: string, before: Retirement | undefined): Retirement {
  return { last, by, phase: 'fenced', before: before?.last ?? '', shares: [] }
}

function requireGone(server: string, self: string, view: MeshView): void {
  if (server === self)
    throw new RetirementRefusedError(server, 'self', 'a server leaves by itself: `silo-mesh leave`')
  if (view.isHeard(server))
    throw new RetirementRefusedError(
      server,
      'alive',
      'it is still running. Let it leave (`silo-mesh leave` there), or stop it first and wait until it counts as dead',
    )
  if (view.lastReplicaOf(server) === undefined && !view.hasDeparted(server)) throw unknown(server)
}

function unknown(server: string): RetirementRefusedError {
  return new RetirementRefusedError(
    server,
    'unknown',
    'no server of this name is known here; see `silo-mesh members`',
  )
}
