import { BackendStore } from '../backends/driver/keys/backend-store.js'
import type { ReplicaId } from '../base/model/identity.js'
import type { Link } from '../mesh/link/link.js'
import type { Generation } from '../state/partition/own-writes.js'
import type { Partition, ReplicaState } from '../state/partition/partition.js'
import type { StateMachine } from '../structure/kv/state-machine.js'
import { coreOf } from './internals.js'
import type { MeshNode } from './mesh-node.js'
import type { NodeCore } from './node-core.js'

/**
 * What a running node holds, for observers: checkers, metrics, a dashboard. `Probe` reports what it does, and
 * `MeshNode.status()` is the summary for people.
 *
 * These are live views of the node's own state, not copies: they cost nothing, and show another state on a later turn.
 * Call nothing on them that changes them.
 */
export interface NodeInspection {
  /** As whom this server writes. */
  readonly replica: ReplicaId
  /** The shared partition, whose name is empty, and those of the worlds hosted here. */
  readonly partitions: ReadonlyMap<string, Partition>
  /** Keys, leases and sessions of the strong group, as far as this server has applied its log. */
  readonly strongState: StateMachine
  /** The strong group that this server belongs to; empty: none yet. */
  readonly groupId: string
  /** The group of the strong state with its epoch: indexes and terms of another one cannot be compared. */
  readonly strongGroup: string
  /** The clock of `lastHeardMs`. */
  readonly nowMs: number
  /** Open links by server id, with what waits in their queues. */
  readonly links: ReadonlyMap<
    string,
    Pick<Link, 'bulkBufferedBytes' | 'largestBulkBytes' | 'counters' | 'lastHeardMs'>
  >
  /** A later replica of the same server is known: this one writes no more. */
  isSuperseded(replica: ReplicaId): boolean
  /** Nobody writes as this replica any more, as far as known. */
  isFormer(replica: ReplicaId): boolean
  /** Servers that host a partition, as far as known, this one included. */
  knownServers(partition: string): readonly string[]
  /** Partitions in which writes of an earlier run wait for a number until these servers were heard. */
  awaitedForNumbering(): ReadonlyMap<string, readonly string[]>
  /** Own writes of a partition that are journalled and wait for a number, outside of the partition's own queue. */
  unnumberedGenerations(partition: Partition): readonly Generation[]
  /** Known servers that are not known to hold the same of a former replica as this one. */
  awaitedForFormer(partition: Partition, state: ReplicaState): readonly string[]
}

/** One for each node: observers look often, and to make it costs more than most looks. */
const inspections = new WeakMap<MeshNode, NodeInspection>()

/** Looks into a node. For code of this project; the package does not export it. */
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
    get nowMs() {
      return environment.clock.monotonicMs()
    },
    links: links.links,
    isSuperseded: (replica) => view.isSuperseded(replica),
    isFormer: (replica) => view.isFormer(replica),
    knownServers: (partition) => view.knownServers(partition),
    unnumberedGenerations: (partition) => committer.unnumberedGenerations(partition),
    awaitedForFormer: (partition, state) => gossip.formerSums.awaited(partition, state),
    awaitedForNumbering() {
      const waiting = [...committer.held.formerPartitions()]
      return new Map(waiting.map(({ name }) => [name, view.knownServers(name)]))
    },
  }
}
