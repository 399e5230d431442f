import { RetirementRefusedError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { restOf, type StrongKeys, type StrongOptions } from '../../consensus/group/strong-keys.js'
import { BINDING_PREFIX, RETIREMENT_PREFIX, RETIREMENTS_KEY } from '../../consensus/kv/group-keys.js'
import type { Plan } from '../../consensus/registry/attempts.js'
import { put, unchanged } from '../../consensus/registry/values.js'
import { decodeRetirement } from './core/retirement.js'
import { fencedEntry } from './core/retiring.js'
import type { MeshView } from './mesh-view.js'
import { changeRecords, readRecord } from './retirement-parts.js'
import { putEntry, restartReports } from './retirement-records.js'

/** The most servers in one retirement, since a single strong write has to fence them all. */
export const MAX_RETIRED_AT_ONCE = 32

export interface RetireParts {
  readonly store: StrongKeys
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
  const rest = restOf(parts.environment.clock, options)
  await store.barrier(rest())
  await changeRecords(parts, `retirement of ${servers.join(', ')}`, rest(), () => {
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
  parts: Omit<RetireParts, 'environment'>,
  servers: readonly string[],
): Plan | undefined {
  const { serverId, store, view } = parts
  const replicas = servers.flatMap((server) => {
    const last = view.lastReplicaOf(server)
    if (last === undefined && !store.get(RETIREMENT_PREFIX + server)) throw unknown(server)
    return last ?? []
  })
  return planFences(parts, serverId, replicas)
}

/**
 * Plans the write that fences replicas and frees their names, for `changeRecords`. Returns undefined if retirements cover all
 * of them already.
 */
export function planFences(
  { store, view }: Pick<RetireParts, 'store' | 'view'>,
  by: string,
  replicas: readonly ReplicaId[],
): Plan | undefined {
  const due = replicas.flatMap((last) => {
    const server = serverOfReplica(last)
    const stored = readRecord(store, RETIREMENT_PREFIX + server)
    const earlier = stored && decodeRetirement(stored)
    return earlier && last <= earlier.last ? [] : [{ server, last, earlier }]
  })
  if (due.length === 0) return undefined
  const atMs = view.timeMs()
  const isStranger = (member: string) => view.lastReplicaOf(member) === undefined && !view.hasDeparted(member)
  const operations = due.flatMap(({ earlier, last, server }) => [
    putEntry(server, { ...fencedEntry(last, by, earlier), ...(atMs !== undefined && { atMs }) }),
    { kind: 'delete', key: BINDING_PREFIX + server } as const,
    // The reports on an earlier server of this name say nothing about the later one.
    ...(earlier && earlier.phase !== 'over' ? restartReports(store, earlier.last, isStranger) : []),
  ])
  return {
    comparisons: due.map(({ server }) => unchanged(store, RETIREMENT_PREFIX + server)),
    operations: [put(RETIREMENTS_KEY), ...operations],
  }
}

function requireGone(server: string, self: string, view: MeshView): void {
  if (server === self)
    throw new RetirementRefusedError(server, 'self', 'a server leaves by itself: `silo-mesh leave`')
  if (view.isHeard(server))
    throw new RetirementRefusedError(
      server,
      'alive',
      'it is still running, or was a few seconds ago. Let it leave (`silo-mesh leave` there), or stop it and repeat this once `silo-mesh members` shows it as dead',
    )
  if (view.lastReplicaOf(server) === undefined && !view.hasDeparted(server)) throw unknown(server)
}

function unknown(server: string): RetirementRefusedError {
  return new RetirementRefusedError(
    server,
    'unknown',
    'no server of this name is known here; see `silo-mesh members`. If a retirement waits for it and it is lost, let a new server of that name join and leave',
  )
}
