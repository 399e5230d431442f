import { BackendStore } from '../backends/driver/keys/backend-store.js'
import type { ReplicaId } from '../base/model/identity.js'
import type { StateMachine } from '../consensus/kv/state-machine.js'
import type { ScopedOperation } from '../durable/checkpoints/scoped-operation.js'
import type { Tier } from '../mesh/gossip/core/tier.js'
import type { Link } from '../mesh/link/link.js'
import type { Generation } from '../state/partition/own-writes.js'
import type { Partition, ReplicaState } from '../state/partition/partition.js'
import { coreOf } from './internals.js'
import type { MeshNode } from './mesh-node.js'
import type { NodeCore } from './node-core.js'

/**
 * The internal state of a running node, for the simulator's checkers. `Probe` reports what the node does,
 * and `MeshNode.status()` gives a summary for operators.
 *
 * These are live views rather than copies, so they cost nothing but may change between turns of the event loop.
 * Callers must not modify them.
 */
export interface NodeInspection {
  /** The replica as which this server writes. */
  readonly replica: ReplicaId
  /** The shared partition, whose name is empty, and those of the worlds hosted here. */
  readonly partitions: ReadonlyMap<string, Partition>
  /** Keys, leases and sessions of the strong group, as far as this server has applied its log. */
  readonly strongState: StateMachine
  /** The id of this server's strong group, or '' if it has none yet. */
  readonly groupId: string
  /**
   * Identifies the group and epoch of `strongState`. Indexes and terms are comparable only within one such value.
   */
  readonly strongGroup: string
  /** This server's place in the overlay. */
  readonly tier: Tier
  /** How far its journal is durable. */
  readonly durablePosition: number
  /** The clock of `lastHeardMs`. */
  readonly nowMs: number
  /** Open links by server id, with what waits in their queues. */
  readonly links: ReadonlyMap<
    string,
    Pick<Link, 'bulkBufferedBytes' | 'largestBulkBytes' | 'counters' | 'lastHeardMs'>
  >
  /** Whether a later incarnation of the replica's server is known, so that the replica no longer writes. */
  isSuperseded(replica: ReplicaId): boolean
  /** Nobody writes as this replica any more, as far as known. */
  isFormer(replica: ReplicaId): boolean
  /** Servers that host a partition, as far as known, this one included. */
  knownServers(partition: string): readonly string[]
  /** The other live keepers that host a partition and take rights. */
  keepers(partition: string): readonly ReplicaId[]
  /** Whether its stop has reported that it keeps rights for lack of a keeper. */
  readonly hasKeptRights: boolean
  /** The keys of an item under its present and its former names, as far as this server knows them. */
  namesOf(item: string): readonly string[]
  /** The operations that may yet be undone, each once for every scope that retains it. */
  undoableOperations(): ScopedOperation[]
  /** Whether settling has made one of them final after all. */
  isFinal(operation: ScopedOperation): boolean
  /**
   * For each partition with unnumbered writes from an earlier run, the servers that must be heard before numbering.
   */
  awaitedForNumbering(): ReadonlyMap<string, readonly string[]>
  /** A partition's journalled but unnumbered local writes, which are held outside the partition's own queue. */
  unnumberedGenerations(partition: Partition): readonly Generation[]
  /** The known servers that have not yet been seen to hold the same cells of a former replica as this one. */
  awaitedForFormer(partition: Partition, state: ReplicaState): readonly string[]
}

/** Inspections are cached per node, because observers poll often and creating one costs more than most reads. */
const inspections = new WeakMap<MeshNode, NodeInspection>()

/** Returns a node's inspection. The package does not export this function. */
export function inspect(node: MeshNode): NodeInspection {
  let inspection = inspections.get(node)
  if (inspection === undefined) {
    inspection = inspectionOf(coreOf(node))
    inspections.set(node, inspection)
  }
  return inspection
}

function inspectionOf(core: NodeCore): NodeInspection {
  const { durableState, environment, gossip, home, links, view } = core
  const backendKeys = () => {
    const store = home.store.attached
    return store instanceof BackendStore ? store : undefined
  }
  const { committer, partitions, raftDisk } = durableState
  return {
    get replica() {
      return durableState.incarnation.replica
    },
    partitions: partitions.byName,
    get strongState() {
      return home.store.machine
    },
    get strongGroup() {
      // During a move the state is the last one of the former home, and the journal names the next.
      if (!home.store.attached) return `before ${home.home} on ${durableState.incarnation.replica}`
      const { epoch, groupId } = raftDisk.group
      return `${groupId}/${backendKeys()?.end.term ?? epoch}`
    },
    get groupId() {
      return raftDisk.belongsTo
    },
    get tier() {
      return gossip.place.tier
    },
    get durablePosition() {
      return durableState.durablePosition
    },
    get nowMs() {
      return environment.clock.monotonicMs()
    },
    links: links.links,
    isSuperseded: (replica) => view.isSuperseded(replica),
    isFormer: (replica) => view.isFormer(replica),
    knownServers: (partition) => view.knownServers(partition),
    keepers: (partition) => view.keepers(partition),
    get hasKeptRights() {
      return core.keepers.hasKeptRights
    },
    namesOf: (item) => {
      const current = core.itemNames.current(item)
      return [current, ...core.itemNames.former(current)]
    },
    undoableOperations: () => durableState.checkpoints.undoableOperations(),
    isFinal: (operation) => durableState.checkpoints.isFinal(operation),
    unnumberedGenerations: (partition) => committer.unnumberedGenerations(partition),
    awaitedForFormer: (partition, state) => gossip.formerSums.awaited(partition, state),
    awaitedForNumbering() {
      const waiting = [...committer.held.formerPartitions()]
      return new Map(waiting.map(({ name }) => [name, view.knownServers(name)]))
    },
  }
}
