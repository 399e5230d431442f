import type { ReportRequests } from '../../audit/report-requests.js'
import { LineSender } from '../../history/line-sender.js'
import type { MemberDirectory } from '../../mesh/membership/members.js'
import { isBefore } from '../../version.js'
import type { NodeParts } from './node-parts.js'

/** Returns undefined for a server that has no lines to pass on. */
export function createLineSender(
  { config, durableState, environment, gossip, view }: NodeParts,
  directory: MemberDirectory,
  requests: ReportRequests,
): LineSender | undefined {
  const { ledger } = durableState
  if (!ledger || config.observer) return undefined
  const keepsCopies = (keeper: string) => !isBefore(directory.get(keeper)!.version, '0.6.0')
  const compresses = (keeper: string) =>
    config.compression && !isBefore(directory.get(keeper)?.version ?? '0.6.0', '0.10.0')
  return new LineSender({
    environment,
    serverId: config.serverId,
    logger: config.logger,
    durableState,
    ledger,
    meshTimeMs: () => gossip.time.nowMs(),
    hasKeepers: () => view.hasOtherKeepers(),
    keepers: () => view.heardKeepers().filter((keeper) => keepsCopies(keeper) && gossip.linkTo(keeper)),
    pass: (keeper, batch, limit) =>
      requests.pass(keeper, batch, { ...limit, compresses: compresses(keeper) }),
  })
}
