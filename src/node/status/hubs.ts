import { byRendezvous } from '../../mesh/overlay/core/link-plan.js'
import type { HealthFacts } from '../health/health-facts.js'
import type { NodeCore } from '../node-core.js'

export interface HubWithEdges {
  readonly serverId: string
  readonly edges: readonly string[]
}

/**
 * Groups the edges under the live hubs. An edge is not told the links of other servers, so this repeats the choice that
 * each edge makes, which is also its feeder once the mesh has settled. Voters link with all hubs, and are in no group.
 */
export function hubsWithEdges(
  { overlay: { hubs } }: NodeCore,
  { raft, servers }: HealthFacts,
): HubWithEdges[] {
  const edgesOf = new Map(hubs.map((hub) => [hub, [] as string[]]))
  const voters = new Set(raft?.peers.flatMap(({ serverId, voter }) => (voter ? [serverId] : [])))
  for (const { serverId } of servers) {
    if (edgesOf.has(serverId) || voters.has(serverId)) continue
    const [preferred] = byRendezvous(serverId, hubs)
    if (preferred !== undefined) edgesOf.get(preferred)!.push(serverId)
  }
  return [...edgesOf].map(([serverId, edges]) => ({ serverId, edges }))
}
