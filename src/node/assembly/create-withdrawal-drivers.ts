import { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeParts } from './node-parts.js'

/** The withdrawals of a node, with what they need to know of it and of its peers. */
export function createWithdrawalDrivers(parts: NodeParts): WithdrawalDrivers {
  const { config, environment, durables, emitter, recorder, view } = parts
  return new WithdrawalDrivers({
    partitions: durables.partitions.byName,
    environment,
    runningTime: durables.runningTime,
    resolver: config.resolver,
    emitter,
    logger: config.logger,
    recorder,
    conditions: (partition: Partition) => ({
      isCertain: () => !durables.committer.numberingHeld,
      knowsFormer: () => view.formerWrites.areKnown(partition),
      isSuperseded: (replica) => view.isSuperseded(replica),
      knowsNames: parts.knowsRenames,
      knowsGrants: () => view.formerWrites.hasCaughtUp(partition),
    }),
    names: parts.names,
    groupOf: (partition) => durables.groupOf(partition),
    send: (server, message) => parts.gossip.replicator.peers.get(server)?.link.sendControl(message),
    canWrite: parts.canWrite,
    canGiveRights: () => durables.journalStatus === 'ok' && !durables.committer.numberingHeld,
    receivers: (partition) => view.heirs(parts.gossip.replicator.peers.keys(), partition.name),
    areMoreExpected: () => view.expectsCards(parts.gossip.replicator.peers.keys()),
    isHeld: (server, { number, partition, replica }) =>
      parts.gossip.replicator.acknowledgements.get(server, partition, replica) >= number,
  })
}
