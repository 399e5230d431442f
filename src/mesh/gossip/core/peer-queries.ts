import { encodeMessage } from '../../../base/codec/encode.js'
import { expectInteger, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import { MAX_MESSAGE_BYTES, MAX_PARTED_BYTES, type WireTuple } from '../../../base/codec/wire-value.js'
import { serverOfReplica } from '../../../base/model/identity.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Acknowledgements } from './acknowledgements.js'
import {
  acknowledgeToTuple,
  DIGEST_ROW,
  expectReplica,
  MAX_DIGEST_ROWS,
  rowsFromTuple,
  rowsToTuple,
} from './messages.js'
import type { Contact, PeerLink } from './peer.js'
import type { ReplicatorPorts } from './ports.js'
import { vectorSum } from './vector-sums.js'

/** The servers that one round asks for one partition. The next rounds ask the others. */
const ASKED_PER_ROUND = 64
/** A server that has acknowledged nothing may be new and still loading, and is asked only after so many rounds. */
const NEWCOMER_ROUNDS = 4

export interface PeerQueryPorts
  extends Pick<ReplicatorPorts, 'serverId' | 'partitions' | 'digestHeard' | 'ownWritesLost' | 'uniform'> {
  readonly acknowledgements: Acknowledgements
  /** The servers with an open link to this one, even a silent link. */
  readonly peers: ReadonlyMap<string, Contact>
  /** Undefined for a server that cannot be reached. */
  linkTo(server: string): PeerLink | undefined
  /** The servers that host the partition, observers included. */
  holders(partition: string): readonly string[]
  /** The servers whose digest this server is waiting for, to learn what its former incarnations wrote. */
  awaitedReports(partition: Partition): readonly string[]
}

/** Asks other servers for what the peers in a fully linked mesh send unasked: their digests and acknowledgements. */
export class PeerQueries {
  /** Tells the answers to this process from late ones to an earlier process. */
  private readonly nonce: number
  /**
   * The own sequence number of each partition at the last round. Later writes may simply be under way. Each round replaces
   * them.
   */
  private written = new Map<string, number>()
  /** By partition, the own sequence number that every holder has acknowledged. A change of the members clears it. */
  private readonly settled = new Map<string, number>()
  /** By partition and server, the rounds for which that server has acknowledged nothing. Each round replaces them. */
  private silent = new Map<string, Map<string, number>>()

  constructor(private readonly ports: PeerQueryPorts) {
    this.nonce = Math.floor(ports.uniform() * 2 ** 32)
  }

  /** A new member holds none of what the others have acknowledged. */
  membersChanged(): void {
    this.settled.clear()
  }

  requestReports(): void {
    for (const partition of this.ports.partitions.values()) {
      const request = () => [MessageType.reportRequest, this.nonce, partition.name, vectorSum(partition)]
      this.ask(this.ports.awaitedReports(partition), request)
    }
  }

  /** Asks for the acknowledgements that are overdue. Only a mesh with tiers needs this, since others repeat them. */
  requestAcknowledgements(): void {
    const { acknowledgements, holders, partitions, serverId } = this.ports
    const before = this.silent
    this.silent = new Map()
    for (const partition of partitions.values()) {
      this.requestOfFormers(partition)
      const { name, ownReplica } = partition
      const { replica } = ownReplica
      const number = Math.min(this.written.get(name) ?? 0, ownReplica.known)
      if (number === 0 || this.settled.get(name) === number) continue
      const lacks = (server: string) =>
        server !== serverId && acknowledgements.get(server, name, replica) < number
      const lagging = holders(name).filter(lacks)
      if (lagging.length === 0) this.settled.set(name, number)
      const silent = new Map<string, number>()
      this.silent.set(name, silent)
      for (const server of lagging)
        if (acknowledgements.get(server, name, replica) === 0)
          silent.set(server, (before.get(name)?.get(server) ?? 0) + 1)
      const overdue = lagging.filter((server) => (silent.get(server) ?? NEWCOMER_ROUNDS) >= NEWCOMER_ROUNDS)
      this.ask(overdue, () => [MessageType.acknowledgeRequest, name, replica])
    }
    this.written = new Map([...partitions].map(([name, { ownReplica }]) => [name, ownReplica.known]))
  }

  /** A fold waits for these too, and a restored server drops those that arrive before it knows the writes. */
  private requestOfFormers({ name, ownReplica, states }: Partition): void {
    const { acknowledgements, holders, serverId } = this.ports
    for (const { known, replica } of states.ofServer(serverId)) {
      if (replica === ownReplica.replica) continue
      const lacks = (server: string) =>
        server !== serverId && acknowledgements.get(server, name, replica) < known
      this.ask(holders(name).filter(lacks), () => [MessageType.acknowledgeRequest, name, replica])
    }
  }

  /** @throws FrameError */
  onAcknowledgeRequest({ link }: Contact, tuple: WireTuple): void {
    const { acknowledgements, serverId: server } = this.ports
    const fields = expectTuple(tuple, 3, 'acknowledge_request')
    const partition = expectString(fields[1], MAX_PARTITION_LENGTH, 'acknowledge_request.partition')
    const replica = expectReplica(fields[2], 'acknowledge_request.replica')
    const rows = [{ replica, sequence: acknowledgements.get(server, partition, replica) }]
    if (rows[0]!.sequence > 0)
      link.sendControl(encodeMessage(acknowledgeToTuple({ server, partitions: [{ partition, rows }] })))
  }

  /** An asker that has the same vector needs only the rows of its own replicas. @throws FrameError */
  onReportRequest({ link, server }: Contact, tuple: WireTuple): void {
    const fields = expectTuple(tuple, 4, 'report_request')
    const nonce = expectUint(fields[1], 'report_request.nonce')
    const name = expectString(fields[2], MAX_PARTITION_LENGTH, 'report_request.partition')
    const partition = this.ports.partitions.get(name)
    if (partition === undefined) return
    // A request that was routed around an open link may come from a successor of the process at that link's other end. TCP can
    // still deliver that process's last writes, which the report would omit (F3). The link recovers, or closes after
    // `silentLinkMs`, and the asker repeats its request.
    const direct = this.ports.peers.get(server)
    if (direct && direct.link !== link) return
    const isEqual = vectorSum(partition) === expectInteger(fields[3], 'report_request.sum')
    const rows = partition
      .replicas()
      .filter(({ replica }) => !isEqual || serverOfReplica(replica) === server)
      .map(({ horizon, known, replica }) => ({ replica, sequence: known, horizon }))
    // A report stays in one message, because a part of it would pass for the whole vector.
    const partitions = rowsToTuple([{ partition: name, rows }], DIGEST_ROW)
    const report = encodeMessage([MessageType.report, nonce, partitions], MAX_PARTED_BYTES)
    if (report.length > MAX_MESSAGE_BYTES) link.sendBulk(report)
    else link.sendControl(report)
  }

  /** @throws FrameError */
  onReport({ server }: Contact, tuple: WireTuple): void {
    const fields = expectTuple(tuple, 3, 'report')
    if (fields[1] !== this.nonce) return
    const partitions = rowsFromTuple(fields[2], DIGEST_ROW, MAX_DIGEST_ROWS)
    for (const { partition: name, rows } of partitions) {
      const own = this.ports.partitions.get(name)?.ownReplica
      const row = rows.find(({ replica }) => replica === own?.replica)
      const number = row ? Math.max(row.sequence, row.horizon) : 0
      if (own && number > own.known) this.ports.ownWritesLost(own.replica, number, name)
    }
    const digest = { partitions, received: 0, afterGap: false, wantsReply: false, more: false }
    this.ports.digestHeard(server, digest, true)
  }

  private ask(servers: readonly string[], request: () => WireTuple): void {
    if (servers.length === 0) return
    const first = Math.floor(this.ports.uniform() * servers.length)
    let message: Uint8Array | undefined
    for (let step = 0, asked = 0; step < servers.length && asked < ASKED_PER_ROUND; step++) {
      const link = this.ports.linkTo(servers[(first + step) % servers.length]!)
      if (link === undefined) continue
      message ??= encodeMessage(request())
      link.sendControl(message)
      asked += 1
    }
  }
}
