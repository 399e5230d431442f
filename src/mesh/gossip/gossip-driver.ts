/**
 * Gossip keeps the replicas converging and tells each server which others are alive.
 *
 * Replication combines eager push with anti-entropy (Demers et al., "Epidemic Algorithms for Replicated Database
 * Maintenance"). A server sends its new deltas to its linked peers as soon as they are durable. It also periodically
 * exchanges digests, which are version vectors, with a random peer, and each side sends the deltas that the other
 * lacks. Checksums detect servers whose vectors agree but whose cells do not.
 *
 * Failure detection uses heartbeat counters that servers forward to each other, judged by a phi accrual detector
 * (Hayashibara et al., "The φ Accrual Failure Detector").
 *
 * The logic in core/ is pure; this driver supplies timers and links. See docs/internals/replication.md.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import type { Incarnation } from '../../durable/commit/journal-records.js'
import { definitionFromTuple, definitionRequestFromTuple } from '../../state/codec/definition-codec.js'
import type { GroupAdvertisement } from '../../structure/group/core/group-advertisement.js'
import { serverAtBackend } from '../link/backend-address.js'
import { TRUST_PROTOCOL_VERSION } from '../link/hello.js'
import type { InboundMessage, Link, LinkHandler } from '../link/link.js'
import { judgeObserver } from '../trust/core/observer-rule.js'
import { CellCheck } from './core/cell-check.js'
import { FormerSums, formerSumsFromTuple } from './core/former-sums.js'
import { LevelReads } from './core/level-reads.js'
import { Membership, type StatusChange } from './core/membership.js'
import { MeshTime } from './core/mesh-time.js'
import {
  acknowledgeFromTuple,
  checksumsFromTuple,
  digestFromTuple,
  heartbeatFromTuple,
  heartbeatToTuple,
  repairRequestFromTuple,
} from './core/messages.js'
import type { Peer } from './core/peer.js'
import { positionsFromTuple, positionsRequestFromTuple } from './core/position-messages.js'
import { Replicator, type ReplicatorPorts } from './core/replicator.js'
import { signedSumFromTuple } from './core/signed-sum.js'
import { SIGN_EVERY_MS, type Signatures, SignedSums } from './core/signed-sums.js'
import { SilentLinks } from './core/silent-links.js'

export interface GossipDriverOptions {
  readonly environment: Environment
  readonly ports: ReplicatorPorts
  readonly signatures: Signatures
  readonly incarnation: Incarnation
  readonly syncIntervalMs: number
  readonly heartbeatIntervalMs: number
  readonly checksumIntervalMs: number
  readonly acceptablePauseMs: number
  /** A message of the Raft group, over the link to that server. */
  readonly onRaftMessage: (server: string, tuple: WireTuple) => void
  /** The strong group advertisement that this server sends in each heartbeat. */
  readonly groupSign: () => GroupAdvertisement
  /** Receives a linked server's strong group advertisement. */
  readonly onGroupAdvertisement: (server: string, sign: GroupAdvertisement) => void
  /** A message about rights, from that server. */
  readonly onBorrowMessage: (server: string, type: number, tuple: WireTuple) => void
  /** A question about this server's books, or an answer to one. */
  readonly onAuditMessage: (server: string, type: number, tuple: WireTuple) => void
  /** Handles a message about the handover of a game's save. */
  readonly onSaveMessage: (server: string, type: number, tuple: WireTuple) => void
  readonly onStatusChange: (change: StatusChange) => void
  /** Called when the link to a server becomes silent or recovers. */
  readonly onSilence: (server: string, isSilent: boolean) => void
  /** For reads at a level: who hosts a partition, and whether this server has met its mesh. */
  readonly knownServers: (partition: string) => readonly string[]
  readonly isReady: () => boolean
  readonly isObserver: (server: string) => boolean
  /** Whether the replica is known to write no more. */
  readonly isFormer: (replica: ReplicaId) => boolean
}

/** phi at which a server is suspected, and at which it is declared dead (Hayashibara's 10^-phi). */
const SUSPECT_PHI = 3
const DEAD_PHI = 8
const LOOKS_A_HEARTBEAT = 4

/** Rows of cells that are scanned in one turn of the event loop: well below a millisecond. */
const ROWS_A_TURN = 1_000

/** Gives the pure gossip cores their time, their links and their messages. */
export class GossipDriver {
  readonly replicator: Replicator
  readonly reads: LevelReads
  readonly formerSums: FormerSums
  readonly signedSums: SignedSums
  readonly membership: Membership
  readonly time: MeshTime
  readonly silence: SilentLinks
  private readonly timers = new Map<string, Timer>()
  private check: CellCheck | undefined
  private stopped = false

  constructor(private readonly options: GossipDriverOptions) {
    const { incarnation, heartbeatIntervalMs, acceptablePauseMs } = options
    const { ports, knownServers, isReady } = options
    const { clock } = options.environment
    this.time = new MeshTime(
      () => clock.wallMs(),
      () => clock.monotonicMs(),
    )
    this.silence = new SilentLinks(Math.ceil(acceptablePauseMs / heartbeatIntervalMs) + 2)
    this.replicator = new Replicator(ports, (peer, delta) => this.signedSums.merged(peer, delta))
    this.signedSums = new SignedSums({
      ...options.signatures,
      partitions: ports.partitions,
      peers: this.replicator.peers,
      checksums: this.replicator.checksums,
      aliveAs: (server) =>
        this.membership.status(server) === 'alive' ? this.membership.replicaOf(server) : undefined,
    })
    const { acknowledgements } = this.replicator
    this.reads = new LevelReads({ ...ports, acknowledgements, knownServers, isReady })
    this.formerSums = new FormerSums({
      ...ports,
      peers: this.replicator.peers,
      knownServers,
      isFormer: options.isFormer,
      requestCopy: (...copy) => this.replicator.checksums.requestCopy(...copy),
      agreed: (partition, replica) => {
        options.environment.probe?.formerReplicaAgreed?.({ partition, replica })
        this.reads.check()
      },
    })
    this.membership = new Membership(
      incarnation.replica,
      incarnation.starts,
      { intervalMs: heartbeatIntervalMs, suspectPhi: SUSPECT_PHI, deadPhi: DEAD_PHI, acceptablePauseMs },
      options.onStatusChange,
    )
  }

  start(): void {
    const { syncIntervalMs, heartbeatIntervalMs, checksumIntervalMs } = this.options
    this.repeat('heartbeat', heartbeatIntervalMs, () => this.heartbeat())
    this.repeat('sync', syncIntervalMs, () => {
      this.replicator.exchangeDigests()
      this.formerSums.ask(false)
    })
    this.repeat('checksum', checksumIntervalMs, () => {
      this.checkCells()
      this.replicator.exchangeChecksums()
      this.formerSums.ask(true)
    })
    this.repeat('sign', SIGN_EVERY_MS, () => this.signedSums.tick())
  }

  stop(): void {
    this.stopped = true
    for (const timer of this.timers.values()) timer.cancel()
    this.timers.clear()
    this.check?.close()
  }

  /** Announces to all linked servers that this one leaves on purpose. */
  announceLeave(): void {
    const leave = encodeMessage([MessageType.leave])
    for (const peer of this.replicator.peers.values()) peer.link.sendControl(leave)
  }

  linkUp(link: Link): LinkHandler {
    const { serverId } = link.remote
    const isAtBackend = serverAtBackend(link.remote.remoteAddress) !== undefined
    const peer = this.replicator.linkUp(serverId, link, isAtBackend)
    peer.signs = link.remote.protocolVersion >= TRUST_PROTOCOL_VERSION
    this.reads.linkUp(peer)
    this.membership.linked(serverId)
    this.silence.linkUp(serverId, link)
    this.sendHeartbeats()
    return {
      message: (message) => this.receive(peer, message),
      bulkDrained: () => this.replicator.drained(peer),
    }
  }

  linkDown(link: Link, reason: string): void {
    const { serverId } = link.remote
    this.reads.linkDown(serverId, link)
    this.replicator.linkDown(serverId, link)
    this.membership.linkBroken(serverId, reason)
    this.silence.linkDown(serverId, link)
    this.time.linkLost(serverId)
    // The other servers now have to forward that server's writes: a heartbeat informs them at once.
    if (!this.stopped) this.sendHeartbeats()
  }

  /** Scans all cells in slices. A scan that takes longer than the interval goes on instead of a new one. */
  private checkCells(): void {
    if (this.check) return
    const check = new CellCheck(this.options.ports.partitions.values())
    this.check = check
    const work = () => {
      if (this.stopped) return
      this.replicator.checksums.cellsAltered(check.work(ROWS_A_TURN))
      if (check.isComplete) this.check = undefined
      else this.options.ports.soon(work)
    }
    work()
  }

  private heartbeat(): void {
    const nowMs = this.options.environment.clock.monotonicMs()
    this.judge(nowMs + this.options.heartbeatIntervalMs)
    for (const server of this.silence.beat()) this.options.onSilence(server, this.silence.isSilent(server))
    this.time.compare()
    this.sendHeartbeats()
  }

  /**
   * Runs the failure detector. While a server is late it also runs between heartbeats, so that a death is not
   * declared up to a whole interval late.
   */
  private judge(nextBeatMs: number): void {
    const { environment, heartbeatIntervalMs } = this.options
    const nowMs = environment.clock.monotonicMs()
    const stepMs = heartbeatIntervalMs / LOOKS_A_HEARTBEAT
    const looksAgain = nowMs + stepMs < nextBeatMs && this.membership.isAnyLate(nowMs)
    this.timers.get('judge')?.cancel()
    if (looksAgain)
      this.timers.set(
        'judge',
        environment.scheduler.after(stepMs, () => this.judge(nextBeatMs)),
      )
    this.membership.tick(nowMs, looksAgain ? nowMs + stepMs : Math.max(nowMs, nextBeatMs))
  }

  /** A heartbeat now, and not only when the next one is due. */
  sendHeartbeats(): void {
    const { peers } = this.replicator
    if (peers.size === 0) return
    const group = this.options.groupSign()
    const timeMs = this.time.nowMs()
    // Omit silent links, so that other servers forward what those links fail to deliver.
    const linked = [...peers.keys()].filter((server) => !this.silence.isSilent(server))
    const message = { signs: this.membership.beat(), linked, timeMs, group }
    const bytes = encodeMessage(heartbeatToTuple(message))
    for (const peer of peers.values()) peer.link.sendControl(bytes)
  }

  private receive(peer: Peer, message: InboundMessage): boolean {
    if (this.stopped) return true
    // Check on every message, because the local strong store may learn the peer's role only after the link has
    // opened.
    peer.isObserver ||= this.options.isObserver(peer.server)
    const verdict = peer.isObserver
      ? judgeObserver(peer.server, message.type, () => message.decode())
      : 'take'
    if (verdict === 'refuse') throw new FrameError('an observer neither borrows nor changes the strong store')
    if (verdict === 'ignore') return true
    switch (message.type) {
      case MessageType.delta:
        this.replicator.onDelta(peer, message.decode(), message.bytes)
        return true
      case MessageType.definition:
        this.replicator.definitions.onDefinition(peer, definitionFromTuple(message.decode()), message.bytes)
        return true
      case MessageType.definitionRequest:
        this.replicator.onDefinitionRequest(peer, definitionRequestFromTuple(message.decode()))
        return true
      case MessageType.digest:
        this.replicator.onDigest(peer, digestFromTuple(message.decode()))
        return true
      case MessageType.acknowledge:
        this.replicator.onAcknowledge(peer, acknowledgeFromTuple(message.decode()))
        return true
      case MessageType.heartbeat:
        this.onHeartbeat(peer, message)
        return true
      case MessageType.checksums:
        this.replicator.checksums.onChecksums(peer, checksumsFromTuple(message.decode()))
        return true
      case MessageType.repairRequest:
        this.replicator.checksums.onRepairRequest(peer, repairRequestFromTuple(message.decode()))
        return true
      case MessageType.leave:
        this.membership.left(peer.server, this.options.environment.clock.monotonicMs())
        return true
      case MessageType.borrow:
      case MessageType.borrowAnswer:
        this.options.onBorrowMessage(peer.server, message.type, message.decode())
        return true
      case MessageType.audit:
      case MessageType.auditAnswer:
        this.options.onAuditMessage(peer.server, message.type, message.decode())
        return true
      case MessageType.saveRequest:
      case MessageType.saveAnswer:
        this.options.onSaveMessage(peer.server, message.type, message.decode())
        return true
      case MessageType.positionsRequest:
        this.reads.onRequest(peer, positionsRequestFromTuple(message.decode()))
        return true
      case MessageType.positions:
        this.reads.onPositions(peer, positionsFromTuple(message.decode()))
        return true
      case MessageType.formerSums:
        this.formerSums.onMessage(peer, formerSumsFromTuple(message.decode()))
        return true
      case MessageType.signedSum:
        this.signedSums.receive(peer, signedSumFromTuple(message.decode()))
        return true
      case MessageType.raft:
        this.options.onRaftMessage(peer.server, message.decode())
        return true
      default:
        return false
    }
  }

  private onHeartbeat(peer: Peer, message: InboundMessage): void {
    const { signs, linked, timeMs, group } = heartbeatFromTuple(message.decode())
    const nowMs = this.options.environment.clock.monotonicMs()
    this.replicator.onLinked(peer, linked)
    if (peer.isObserver) {
      for (const sign of signs) if (sign.server === peer.server) this.membership.hear(sign, nowMs, true)
      return
    }
    if (this.replicator.peers.get(peer.server) === peer) this.time.heard(peer.server, timeMs)
    for (const sign of signs) this.membership.hear(sign, nowMs, sign.server === peer.server)
    if (group) this.options.onGroupAdvertisement(peer.server, group)
  }

  private repeat(name: string, intervalMs: number, task: () => void): void {
    const run = () => {
      if (this.stopped) return
      this.timers.set(name, this.options.environment.scheduler.after(intervalMs, run))
      task()
    }
    // Spread over the interval, so that servers started together do not all speak at once.
    const firstMs = intervalMs * (0.5 + this.options.environment.random.uniform() / 2)
    this.timers.set(name, this.options.environment.scheduler.after(firstMs, run))
  }
}
