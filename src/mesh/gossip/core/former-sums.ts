import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBoolean, expectTuple } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete, isExact, type ReplicaState } from '../../../state/partition/replica-state.js'
import { topicKey } from './acknowledgements.js'
import {
  CHECKSUM_ROW,
  type ChecksumRow,
  type PartitionRows,
  rowsFromTuple,
  rowsInParts,
  rowsToTuple,
} from './messages.js'
import type { Contact, Peer, PeerLink } from './peer.js'

/** A row has the checksum of `sumOf`. Both of its numbers are 0 where the sender has nothing of the replica. */
export interface FormerSumsMessage {
  /** The other side should send its own numbers of the same replicas. */
  readonly wantsAnswer: boolean
  readonly partitions: readonly PartitionRows<ChecksumRow>[]
}

export function formerSumsToTuple({ partitions, wantsAnswer }: FormerSumsMessage): WireTuple {
  return [MessageType.formerSums, wantsAnswer, rowsToTuple(partitions, CHECKSUM_ROW)]
}

/** @throws FrameError */
export function formerSumsFromTuple(tuple: WireTuple): FormerSumsMessage {
  const fields = expectTuple(tuple, 3, 'former_sums')
  return {
    wantsAnswer: expectBoolean(fields[1], 'former_sums.wants_answer'),
    partitions: rowsFromTuple(fields[2], CHECKSUM_ROW),
  }
}

export interface FormerSumsPorts {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly peers: ReadonlyMap<string, Peer>
  /** All servers that host the partition, this one included, whether alive or not. */
  knownServers(partition: string): readonly string[]
  /** See `Router.routedLinkTo`. */
  routedLinkTo?(server: string): PeerLink | undefined
  /** Whether the replica is known to write no more. */
  isFormer(replica: ReplicaId): boolean
  /** Whether a stopped member is known to hold no write of the replica. */
  holdsNothing?(server: string, partition: string, replica: ReplicaId): boolean
  /** Requests all cells of a replica from a linked server. */
  requestCopy(peer: Peer, partition: string, replica: ReplicaId): void
  /** Called when all known servers hold the same cells of the replica. */
  agreed(partition: string, replica: ReplicaId): void
}

/** How one former replica compares with what other servers hold of it. */
interface Comparison {
  /** Server → its last report. Only known servers count. */
  readonly reports: Map<string, ChecksumRow>
  /** The server whose copy is on its way. */
  source: string | undefined
}

/**
 * Reconciles a former replica whose last complete holder died in the middle of a catch-up (invariant D5).
 *
 * The remaining servers know its writes only up to a number below the horizon. Each may lack cells that were
 * overwritten by writes that are now lost, while a server that was further behind may still hold those cells. The
 * servers therefore compare checksums and copy cells from each other until all known servers agree. Nothing more can
 * arrive then, so the state counts as complete.
 *
 * The agreement is provisional. A previously unknown server may appear with more of the replica's writes, which
 * makes the state incomplete again and restarts the comparison. For that reason the horizon is left unchanged. The
 * agreement is not journalled either, so a server compares again after a restart.
 *
 * Pure: no time and no IO.
 */
export class FormerSums {
  /**
   * One for each former replica that is incomplete here. It is removed when all known servers hold the same of that
   * replica, or the replica is folded.
   */
  private readonly comparisons = new Map<string, Comparison>()

  constructor(private readonly ports: FormerSumsPorts) {}

  /**
   * Queries the servers whose last report differs. With `all`, replicas that were already agreed on are
   * included, since new servers may have joined.
   */
  ask(all: boolean): void {
    const open = new Map<string, { readonly partition: Partition; readonly state: ReplicaState }>()
    for (const partition of this.ports.partitions.values()) {
      for (const state of partition.replicas()) {
        if (isExact(state) || (!all && isComplete(state)) || !this.ports.isFormer(state.replica)) continue
        open.set(topicKey(partition.name, state.replica), { partition, state })
      }
    }
    for (const topic of this.comparisons.keys()) if (!open.has(topic)) this.comparisons.delete(topic)
    if (open.size === 0) return
    for (const { partition, state } of open.values()) this.conclude(partition, state)
    const { knownServers, peers, routedLinkTo } = this.ports
    const questions = new Map<string, Map<string, ChecksumRow[]>>()
    for (const [topic, { partition, state }] of open) {
      const linked = [...peers.values()]
        .filter((peer) => peer.hosts(partition.name))
        .map(({ server }) => server)
      for (const server of [...linked, ...knownServers(partition.name).filter((each) => !peers.has(each))]) {
        const report = this.comparisons.get(topic)?.reports.get(server)
        if (report && isEqual(report, state)) continue
        const rows = questions.get(server) ?? new Map<string, ChecksumRow[]>()
        questions.set(server, rows.set(partition.name, [...(rows.get(partition.name) ?? []), rowOf(state)]))
      }
    }
    for (const [server, rows] of questions) {
      const link = routedLinkTo?.(server) ?? peers.get(server)?.link
      if (link) this.send(link, rows, true)
    }
  }

  onMessage(sender: Contact, { partitions, wantsAnswer }: FormerSumsMessage): void {
    const answers = new Map<string, ChecksumRow[]>()
    for (const { partition: name, rows } of partitions) {
      const partition = this.ports.partitions.get(name)
      if (!partition) continue
      const held = rows.map(({ replica }) => {
        const state = partition.replica(replica)
        return state ? rowOf(state) : { replica, sequence: 0, checksum: 0 }
      })
      answers.set(name, held)
      for (const row of rows) this.compare(sender.server, partition, row)
    }
    if (wantsAnswer) this.send(sender.link, answers, false)
  }

  /**
   * The servers not yet known to hold the same cells of a former replica as this one. Linked servers count even
   * before they are known as members, because a server that has just started knows no members.
   */
  awaited(partition: Partition, state: ReplicaState): string[] {
    const reports = this.comparisons.get(topicKey(partition.name, state.replica))?.reports
    const servers = new Set(this.ports.knownServers(partition.name))
    for (const peer of this.ports.peers.values()) if (peer.hosts(partition.name)) servers.add(peer.server)
    return [...servers].filter((server) => {
      const report = reports?.get(server)
      if (server === this.ports.serverId || (report && isEqual(report, state))) return false
      return !this.ports.holdsNothing?.(server, partition.name, state.replica)
    })
  }

  private compare(server: string, partition: Partition, row: ChecksumRow): void {
    const state = partition.replica(row.replica)
    if (!state || isExact(state) || !this.ports.isFormer(row.replica)) return
    const topic = topicKey(partition.name, row.replica)
    const comparison = this.comparisons.get(topic) ?? { reports: new Map(), source: undefined }
    this.comparisons.set(topic, comparison)
    comparison.reports.set(server, row)
    // A server that knows more, or less, is brought to the same number by deltas first.
    const differs = row.sequence === state.known && !isEqual(row, state)
    // Cells are copied only over links, along which they also reach the servers beyond.
    const peer = this.ports.peers.get(server)
    const { source } = comparison
    if (peer && (source === undefined || source === server || !this.ports.peers.has(source)))
      comparison.source = differs ? server : undefined
    if (peer && differs && comparison.source === server)
      this.ports.requestCopy(peer, partition.name, row.replica)
    this.conclude(partition, state)
  }

  private conclude(partition: Partition, state: ReplicaState): void {
    if (isComplete(state) || this.awaited(partition, state).length > 0) return
    state.agreedAt = state.known
    partition.watchers.advanced(state)
    this.ports.agreed(partition.name, state.replica)
  }

  private send(
    link: PeerLink,
    rows: ReadonlyMap<string, readonly ChecksumRow[]>,
    wantsAnswer: boolean,
  ): void {
    if (rows.size === 0) return
    const partitions = [...rows].map(([partition, some]) => ({ partition, rows: some }))
    for (const part of rowsInParts(partitions))
      link.sendControl(encodeMessage(formerSumsToTuple({ wantsAnswer, partitions: part })))
  }
}

function rowOf(state: ReplicaState): ChecksumRow {
  return { replica: state.replica, sequence: state.known, checksum: sumOf(state) }
}

function isEqual({ sequence, checksum }: ChecksumRow, state: ReplicaState): boolean {
  return sequence === state.known && checksum === sumOf(state)
}

/** A checksum over all cells that a later write of the replica may have overwritten. */
function sumOf({ checksum, provisionals }: ReplicaState): number {
  return (checksum + provisionals) | 0
}
