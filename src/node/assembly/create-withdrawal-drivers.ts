import { serverOfReplica } from '../../base/model/identity.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { KeeperProgress } from '../../items/keepers/core/keeper-watch.js'
import { Keepers } from '../../items/keepers/keepers.js'
import type { RationingConditions } from '../../items/withdrawals/core/settlement-conditions.js'
import { memberConditions } from '../../items/withdrawals/member-conditions.js'
import {
  WithdrawalDrivers,
  type WithdrawalDriversOptions,
} from '../../items/withdrawals/withdrawal-drivers.js'
import type { Presence } from '../../mesh/membership/presence.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeParts } from './node-parts.js'

/** Creates the withdrawal drivers and connects them to the node's state and its view of the mesh. */
export function createWithdrawalDrivers(parts: NodeParts, presence: Presence): WithdrawalDrivers {
  parts.durableState.checkpoints.withholdUnsaved(parts.names)
  return new WithdrawalDrivers(driverOptions(parts, presence))
}

export function createKeepers(parts: NodeParts, drivers: WithdrawalDrivers, presence: Presence): Keepers {
  const keepers = new Keepers({
    ...driverOptions(parts, presence),
    isKeeper: () => presence.isKeeper,
    preloadOnTake: parts.config.preloadOnTake,
    withdrawals: (partition) => drivers.of(partition),
    areKnown: () => parts.view.hasOtherKeepers(),
    hasOtherHosts: ({ name }) => parts.view.hasOtherHost(name),
    isLinked: () => parts.gossip.replicator.peers.size > 0,
    shunsRights: () => parts.disk.health.shunsRights,
    announce: (isHandingOver) => presence.setHandingOver(isHandingOver),
  })
  drivers.neededElsewhere = (partition, storage) => keepers.neededElsewhere(partition, storage)
  parts.disk.afterEachLook(() => keepers.setShedding(parts.disk.health.shedsRights))
  return keepers
}

function driverOptions(parts: NodeParts, presence: Presence): WithdrawalDriversOptions {
  const { config, environment, durableState, emitter, recorder, view } = parts
  const { acknowledgements } = parts.gossip.replicator
  return {
    partitions: durableState.partitions.byName,
    environment,
    runningTime: durableState.runningTime,
    beats: config.beats,
    resolver: config.resolver,
    emitter,
    logger: config.logger,
    recorder,
    conditions: (partition: Partition) => ({
      insertions: durableState.checkpoints.insertions,
      rationing: rationingConditions(parts, partition),
      isCertain: () => !durableState.committer.numberingHeld,
      isMerging: parts.isMerging,
      ...memberConditions(view, partition, acknowledgements),
      knowsNames: parts.knowsRenames,
      isHeldByAll: (number) => {
        const { name, ownReplica } = partition
        const holds = (server: string) => acknowledgements.get(server, name, ownReplica.replica) >= number
        return view.knownServers(name).every((server) => server === config.serverId || holds(server))
      },
      exchangesDeltasWith: (replica) => exchangesDeltas(parts, partition, serverOfReplica(replica)),
    }),
    names: parts.names,
    checkpoints: durableState.checkpoints,
    groupOf: (partition) => durableState.groupOf(partition),
    send: (server, message) => {
      // A request or an answer may speak of rights that this server has granted or spent since its last round.
      parts.gossip.sendAhead(server)
      parts.gossip.linkTo(server)?.sendControl(message)
    },
    canWrite: parts.canWrite,
    isStuck: () => parts.disk.health.isStuck,
    isLoading: parts.isLoading,
    hasNotLoaded: parts.hasNotLoaded,
    canGiveRights: () =>
      durableState.journalStatus === 'ok' && !durableState.committer.numberingHeld && parts.isMerging(),
    receivers: (partition) => view.heirs(parts.gossip.replicator.peers.keys(), partition.name),
    areMoreExpected: () => view.expectsRecords(parts.gossip.replicator.peers.keys()),
    keepers: (partition) =>
      view.keepers(partition.name).filter((replica) => {
        const server = serverOfReplica(replica)
        const isReachable = parts.gossip.linkTo(server) && exchangesDeltas(parts, partition, server)
        return isReachable && partition.own.canGrant(replica)
      }),
    keeperProgress: () => new Map(view.heardKeepers().map((server) => [server, progressOf(parts, server)])),
    writeProbe: () => presence.repeat(),
    isHeld: (server, { number, partition, replica }) => {
      const holds = (holder: string) => acknowledgements.get(holder, partition, replica) >= number
      if (holds(server)) return true
      // A keeper that is not linked with this server gets the write from one that is.
      const { peers } = parts.gossip.replicator
      const isRelayed = !peers.has(server) && view.keepers(partition).map(serverOfReplica).includes(server)
      return isRelayed && view.heirs(peers.keys(), partition).map(serverOfReplica).some(holds)
    },
  }
}

function rationingConditions(
  { canWrite, capacityOf, config, view }: NodeParts,
  { name, table }: Partition,
): RationingConditions {
  let hasWarned = false
  return {
    reportOneOffs(entry, machines) {
      if (hasWarned) return
      hasWarned = true
      config.logger.warn(
        { storage: table.namespaceOf(entry).name, item: table.keyOf(entry), machines },
        'many machines have asked for a scarce item only once, and so have missed their shares. Give the option `machine` the same name at each call of a machine',
      )
    },
    mayServe: (replica) => canWrite() && view.isKnown(serverOfReplica(replica), name),
    capacityOf(entry) {
      const { name: storage, totalItems } = table.namespaceOf(entry)
      const { items = Number.POSITIVE_INFINITY, perKind = Number.POSITIVE_INFINITY } =
        capacityOf({ storage, world: worldOfPartition(name) }) ?? {}
      return Math.min(
        Number(perKind),
        Number(table.total(entry)) + Math.max(0, Number(items) - Number(totalItems)),
      )
    },
  }
}

function progressOf(parts: NodeParts, server: string): KeeperProgress {
  const { durableState, gossip, view } = parts
  const progress = { written: 0, acknowledged: 0 }
  for (const partition of durableState.partitions.byName.values()) {
    const { name, ownReplica } = partition
    if (!view.isKnown(server, name) || !exchangesDeltas(parts, partition, server)) continue
    progress.written += ownReplica.known
    progress.acknowledged += gossip.replicator.acknowledgements.get(server, name, ownReplica.replica)
  }
  return progress
}

export function exchangesDeltas({ gossip, view }: NodeParts, { name }: Partition, server: string): boolean {
  if (name === SHARED_PARTITION) return true
  const isHost = (other: string) => view.isKnown(other, name)
  // A former host that still holds rights must be asked, because that makes it fetch the world again.
  return !isHost(server) || gossip.hasPathOfHosts(server, isHost)
}
