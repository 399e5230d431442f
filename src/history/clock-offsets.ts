import type { Limit } from '../base/util/deadline.js'
import type { CopiedSpan } from '../durable/ledger/core/spans.js'
import type { HistoryParts } from './history-parts.js'

/** How far a member's wall clock is ahead of this server's, or undefined if it does not answer. */
export async function measureOffsetMs(
  { auditor, config, environment: { clock } }: HistoryParts,
  serverId: string,
  limit: Limit,
): Promise<number | undefined> {
  if (serverId === config.serverId) return 0
  const sentMs = clock.wallMs()
  const wallMs = await auditor.reportRequests.readClock(serverId, limit)
  // Only what the round trip cannot explain counts.
  return wallMs === undefined ? undefined : wallMs - Math.min(Math.max(wallMs, sentMs), clock.wallMs())
}

/** The same for the clock that has dated a copy, which states its offset from the mesh's time. */
export function offsetOfCopyMs(core: HistoryParts, span: CopiedSpan): number {
  return span.clockOffsetMs + offsetOfMeshMs(core)
}

/** The same for the mesh's time. */
export function offsetOfMeshMs({ environment, gossip }: HistoryParts): number {
  return gossip.time.nowMs() - environment.clock.wallMs()
}
