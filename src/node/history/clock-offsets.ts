import type { Limit } from '../../base/util/deadline.js'
import type { CopiedSpan } from '../../durable/ledger/core/spans.js'
import type { RollbackAccess } from '../access/rollback.js'

/** How far a member's wall clock is ahead of this server's, or undefined if it does not answer. */
export async function measureOffsetMs(
  { auditor, config, environment: { clock } }: RollbackAccess,
  serverId: string,
  limit: Limit,
): Promise<number | undefined> {
  if (serverId === config.serverId) return 0
  const sentMs = clock.wallMs()
  const reply = await auditor.reportRequests.ask(serverId, { type: 'clock' }, limit)
  // Only what the round trip cannot explain counts.
  return reply && reply.wallMs - Math.min(Math.max(reply.wallMs, sentMs), clock.wallMs())
}

/** The same for the clock that has dated a copy, which states its offset from the mesh's time. */
export function offsetOfCopyMs({ environment, gossip }: RollbackAccess, span: CopiedSpan): number {
  return span.clockOffsetMs - (environment.clock.wallMs() - gossip.time.nowMs())
}
