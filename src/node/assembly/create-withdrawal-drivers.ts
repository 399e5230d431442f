import { serverOfReplica } from '../../base/model/identity.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeParts } from './node-parts.js'

/** Creates the withdrawal drivers and connects them to the node's state and its view of the mesh. */
export function createWithdrawalDrivers(parts: NodeParts): WithdrawalDrivers {
  const { config, environment, durableState, emitter, recorder, view } = parts
  const { acknowledgements } = parts.gossip.replicator
  return new WithdrawalDrivers({
    partitions: durableState.partitions.byName,
    environment,
    runningTime: durableState.runningTime,
    resolver: config.resolver,
    emitter,
    logger: config.logger,
    recorder,
    conditions: (partition: Partition) => ({
      isCertain: () => !durableState.committer.numberingHeld,
      knowsFormer: () => view.formerWrites.areKnown(partition),
      isSuperseded: (replica) => view.isSuperseded(replica),
      knowsNames: parts.knowsRenames,
      knowsGrants: () => view.formerWrites.hasCaughtUp(partition),
      isHeldByAll: (number) => {
        const { name, ownReplica } = partition
        const holds = (server: string) => acknowledgements.get(server, name, ownReplica.replica) >= number
        return view.knownServers(name).every((server) => server === config.serverId || holds(server))
      },
      exchangesDeltasWith: (replica) => {
        if (partition.name === SHARED_PARTITION) return true
        const server = serverOfReplica(replica)
        const isHost = (other: string) => view.isKnown(other, partition.name)
        // A former host that still holds rights must be asked, because that makes it fetch the world again.
        return !isHost(server) || parts.gossip.hasPathOfHosts(server, isHost)
      },
    }),
    names: parts.names,
    checkpoints: durableState.checkpoints,
    groupOf: (partition) => durableState.groupOf(partition),
    send: (server, message) => parts.gossip.linkTo(server)?.sendControl(message),
    canWrite: parts.canWrite,
    canGiveRights: () => durableState.journalStatus === 'ok' && !durableState.committer.numberingHeld,
    receivers: (partition) => view.heirs(parts.gossip.replicator.peers.keys(), partition.name),
    areMoreExpected: () => view.expectsRecords(parts.gossip.replicator.peers.keys()),
    isHeld: (server, { number, partition, replica }) =>
      acknowledgements.get(server, partition, replica) >= number,
  })
}
