import { isOlderVersion } from '../../base/util/older-version.js'
import { hasAll } from '../../mesh/membership/core/host-entry.js'
import type { SaveParts } from '../../saves/save-parts.js'
import { formerReplicas } from '../../state/gc/rights-reclaimer.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeCore } from '../node-core.js'

/** An earlier release keeps and copies tallies, but closes the link of a server that asks for them. */
const ANSWERS_SINCE_VERSION = '1.0.0'

/** What the handover of a save needs of the mesh when the save's server has lost its undo log. */
export function tallyParts(
  core: NodeCore,
): Pick<
  SaveParts,
  | 'awaitedForLastWrites'
  | 'hasOtherCopy'
  | 'holdsLastWrites'
  | 'hostedPartitions'
  | 'hostsWithTallies'
  | 'isHeard'
> {
  const { config, directory, view } = core
  const canAnswer = (host: string) =>
    !isOlderVersion(directory.get(host)?.version ?? ANSWERS_SINCE_VERSION, ANSWERS_SINCE_VERSION)
  return {
    hasOtherCopy: () => core.durableState.hasOtherCopy,
    holdsLastWrites: (partition, server) => holdsLastWrites(core, partition, server),
    awaitedForLastWrites: (partition, server) => awaitedForLastWrites(core, partition, server),
    isHeard: (server) => server === config.serverId || view.isHeard(server),
    hostedPartitions: () => [...core.partitions()].filter(({ takes }) => takes === 'everything'),
    hostsWithTallies(partition) {
      const hosts = view.knownServers(partition).filter((host) => host !== config.serverId && canAnswer(host))
      // An occasional host that has stopped with a standing report holds nothing that the others lack.
      const running = hosts.filter((host) => !view.isOccasional(host) || !view.confirmedReportOf(host))
      return running.length > 0 ? running : hosts
    },
  }
}

/** These are the writes for which an heir waits too, before it reclaims the lost server's rights. */
function holdsLastWrites(core: NodeCore, partition: Partition, server: string): boolean {
  const { config, durableState, readiness, retirements, view } = core
  const { gone, shared } = durableState.partitions
  if (!core.hasCopyOf(partition)) return false
  const hasLoaded = readiness.reached && !core.standingReport.hasGoneOn
  if (!hasLoaded && !view.formerWrites.hasCaughtUp(partition)) return false
  const hasPredecessor =
    server === config.serverId && formerReplicas(shared).some(({ replica }) => !gone.has(replica))
  if (hasPredecessor && !view.formerWrites.areKnown(partition)) return false
  const entry = retirements.get(server)
  if (entry === undefined || entry.phase === 'over') return true
  const rows = entry.portions.flatMap((portion) => (portion.partition === partition.name ? portion.rows : []))
  return entry.phase === 'taken' && hasAll(partition, rows, (replica) => partition.known(replica))
}

function awaitedForLastWrites(core: NodeCore, partition: Partition, server: string): readonly string[] {
  const retiring = core.retirements.status().find(({ serverId }) => serverId === server)
  if (retiring?.phase === 'fenced') return retiring.waitsFor
  return server === core.config.serverId ? core.view.formerWrites.missing(partition) : []
}
