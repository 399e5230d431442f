import type { RaftCore } from './core.js'
import type { PendingRequest } from './pending-requests.js'

/**
 * Fails requests that were forwarded to a leader. A read has no effect, so it is refused. A proposal may have
 * arrived, so its outcome is unknown.
 */
export function failPendingRequests(
  core: RaftCore,
  reason: 'leader-changed' | 'timed-out',
  requests: readonly [string, PendingRequest][],
): void {
  for (const [requestId, request] of requests) {
    if (request.kind === 'read') core.outbox.readOutcomes.push({ requestId, status: 'refused', reason })
    else core.outbox.proposalOutcomes.push({ requestId, status: 'unknown', reason })
  }
}
