import type { ReportRequests } from '../../audit/report-requests.js'
import { LineSender } from '../../history/line-sender.js'
import type { NodeParts } from './node-parts.js'

/** Returns undefined for a server that has no lines to pass on. */
export function createLineSender(
  { config, durableState, environment, gossip, view }: NodeParts,
  requests: ReportRequests,
): LineSender | undefined {
  const { ledger } = durableState
  if (!ledger || config.observer) return undefined
  return new LineSender({
    environment,
    serverId: config.serverId,
    logger: config.logger,
    durableState,
    ledger,
    meshTimeMs: () => gossip.time.nowMs(),
    hasKeepers: () => view.hasOtherKeepers(),
    keepers: () => view.heardKeepers().filter((keeper) => gossip.linkTo(keeper)),
    pass: (keeper, batch, limit) =>
      requests.pass(keeper, batch, { ...limit, compresses: config.compression }),
  })
}
