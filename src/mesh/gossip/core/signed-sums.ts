import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import { topicKey } from './acknowledgements.js'
import type { ChecksumExchange } from './checksum-exchange.js'
import type { MergedSpan, Peer, Topic } from './peer.js'
import {
  encodeSignedSum,
  type ForgeryFinding,
  type ForgeryState,
  type SignedSum,
  signedBytes,
} from './signed-sum.js'
import type { Tier } from './tier.js'

/** The keys of servers, and the log of findings. */
export interface Signatures {
  sign(message: Uint8Array): Uint8Array
  /** False also while the key of that server is not known. */
  verify(message: Uint8Array, server: string, signature: Uint8Array): boolean
  found(finding: ForgeryFinding): void
}

export interface SignedSumsPorts extends Signatures {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly peers: ReadonlyMap<string, Peer>
  readonly checksums: ChecksumExchange
  /** Undefined means that the mesh is flat. */
  tier?(): Tier
  /** The replica as which a server sends heartbeats; undefined unless it is alive. */
  aliveAs(server: string): ReplicaId | undefined
}

interface Watched extends Topic {
  latest?: SignedSum
  /** The senders other than the writer that delivered cells since the last matching checksum. */
  readonly carriers: Set<string>
  /** The first relayed sequence number that no signature covers yet. */
  unsigned?: { readonly number: number; ticks: number } | undefined
  /** Ticks until the next refetch; undefined while nothing differs. */
  refetchIn?: number | undefined
  refetches: number
  /** With tiers, whether `latest` is still to be repeated. */
  isToRepeat: boolean
}

export const SIGN_EVERY_MS = 1_000
/**
 * All signatures are resent after this many ticks, because a peer drops those for which it lacks the key or the
 * partition.
 */
const REPEAT_TICKS = 20
const UNSIGNED_TICKS = 3 * REPEAT_TICKS
export const MAX_FINDINGS = 20
export const MAX_CARRIERS = 8

/**
 * Detects cells that a server or a backend altered in transit (invariant Y4). Each replica signs its sequence number
 * and checksum, and every server that reaches that number compares its own checksum. With tiers only the core
 * compares, since an edge would have to verify a thousand signatures a second. Pure: no time and no IO.
 */
export class SignedSums {
  /** A row is removed with its replica or its partition. */
  private readonly watched = new Map<string, Watched>()
  /** By topic, the latest MAX_FINDINGS. */
  private readonly found = new Map<string, ForgeryFinding>()
  private ticks = 0

  constructor(private readonly ports: SignedSumsPorts) {}

  findings(): ForgeryFinding[] {
    return [...this.found.values()]
  }

  /** The checksum that the writer has signed, if its latest signature is for that number. */
  sumAt({ partition, replica }: Topic, number: number): number | undefined {
    const latest = this.watched.get(topicKey(partition, replica))?.latest
    return latest?.number === number ? latest.checksum : undefined
  }

  /** Every SIGN_EVERY_MS. */
  tick(): void {
    const { aliveAs, partitions } = this.ports
    const repeats = ++this.ticks % REPEAT_TICKS === 0
    for (const [key, row] of this.watched) {
      const partition = partitions.get(row.partition)
      // An edge compares nothing, so it needs no rows from the time when it was flat or in the core.
      const isIdle =
        this.tier === 'edge' && row.refetchIn === undefined && row.replica !== partition?.ownReplica.replica
      if (isIdle || !partition?.replica(row.replica)) {
        this.watched.delete(key)
        continue
      }
      const writer = aliveAs(serverOfReplica(row.replica))
      if (repeats && row.latest && writer === row.replica) this.repeat(row, row.latest)
      if (this.tier === 'edge') row.unsigned = undefined
      if (row.unsigned && writer !== undefined && ++row.unsigned.ticks === UNSIGNED_TICKS)
        this.report(row, 'unsigned', row.unsigned.number)
      if (row.refetchIn !== undefined && --row.refetchIn <= 0) this.refetch(row)
    }
    for (const partition of partitions.values()) this.sign(partition)
  }

  /** A linked server has joined the core, and lacks the signatures so far. */
  coreGrew(): void {
    for (const row of this.watched.values()) row.isToRepeat = true
  }

  /** A delta has been merged. `peer` is a linked server or a backend. */
  merged(peer: Peer, delta: MergedSpan): void {
    if (this.tier === 'edge') return
    const { aliveAs, peers } = this.ports
    const writer = serverOfReplica(delta.replica)
    const row = this.rowOf(delta)
    if (peer.server !== writer && !delta.repair) {
      if (row.carriers.size < MAX_CARRIERS) row.carriers.add(peer.server)
      // Expect a signature only if the writer is alive and a server relayed the cells, since backends store no
      // signatures.
      const isOwed = peers.get(peer.server) === peer && aliveAs(writer) === delta.replica
      if (isOwed && delta.to > (row.latest?.number ?? 0)) row.unsigned ??= { number: delta.to, ticks: 0 }
    }
    this.compare(row)
  }

  receive(peer: Peer, sum: SignedSum): void {
    const partition = this.ports.partitions.get(sum.partition)
    if (!partition?.replica(sum.replica) || sum.replica === partition.ownReplica.replica) return
    const row = this.rowOf(sum)
    if (sum.number <= (row.latest?.number ?? 0)) return
    const writer = serverOfReplica(sum.replica)
    // A sum that comes directly from its writer is already authenticated by the link.
    if (peer.server !== writer && !this.ports.verify(signedBytes(sum), writer, sum.signature)) return
    row.latest = sum
    row.isToRepeat = peer.server === writer
    if (row.unsigned && sum.number >= row.unsigned.number) this.signed(row)
    this.compare(row)
    this.send(sum, peer)
  }

  private sign({ name: partition, ownReplica: { known: number, replica } }: Partition): void {
    const row = this.rowOf({ partition, replica })
    const checksum = this.ports.checksums.sumAt(row, number)
    if (number === (row.latest?.number ?? 0) || checksum === undefined || this.ports.peers.size === 0) return
    const sum = { partition, replica, number, checksum }
    row.latest = { ...sum, signature: this.ports.sign(signedBytes(sum)) }
    row.isToRepeat = true
    this.send(row.latest)
  }

  /**
   * Sends a signed sum along the same route as deltas: from the writer to its peers, and on to servers that have no
   * link to the writer.
   */
  private send(sum: SignedSum, source?: Peer): void {
    const writer = serverOfReplica(sum.replica)
    const isOwn = this.ports.partitions.get(sum.partition)?.ownReplica.replica === sum.replica
    let bytes: Uint8Array | undefined
    for (const peer of this.ports.peers.values()) {
      if (peer === source || peer.server === writer || !peer.hosts(sum.partition)) continue
      if (!isOwn && peer.linked.has(writer)) continue
      if (this.tier !== 'flat' && !isOwn && !this.relaysTo(peer, source, writer)) continue
      bytes ??= encodeSignedSum(sum)
      peer.link.sendControl(bytes)
    }
  }

  private get tier(): Tier {
    return this.ports.tier?.() ?? 'flat'
  }

  /** With tiers, a signature is repeated only by its writer and the writer's hubs, and only while it may be news. */
  private repeat(row: Watched, latest: SignedSum): void {
    const { partitions, peers } = this.ports
    const isOwn = partitions.get(row.partition)?.ownReplica.replica === row.replica
    const isDue = row.isToRepeat && (isOwn || peers.has(serverOfReplica(row.replica)))
    row.isToRepeat = false
    if (isDue || this.tier === 'flat') this.send(latest)
  }

  private relaysTo(peer: Peer, source: Peer | undefined, writer: string): boolean {
    if (this.tier === 'edge' || peer.stance.tier === 'edge') return false
    // An edge sends its sum to all its peers. Its feeder passes it on, and the others only repeat it later.
    if (source?.stance.tier === 'edge' && source.stance.ask !== 'feed' && peer.stance.tier === 'core')
      return false
    return source === undefined || source.server === writer || !peer.linked.has(source.server)
  }

  private compare(row: Watched): void {
    const { carriers, latest } = row
    const here = latest && carriers.size > 0 ? this.ports.checksums.sumAt(row, latest.number) : undefined
    if (!latest || here === undefined) return
    if (here === latest.checksum) {
      if (row.refetchIn !== undefined) this.report(row, 'refetched', latest.number)
      row.refetchIn = undefined
      row.refetches = 0
      carriers.clear()
    } else if (row.refetchIn === undefined) {
      this.report(row, 'differs', latest.number)
      this.refetch(row)
    }
  }

  /**
   * Fetches the cells again from the writer, or else in rotation from servers that did not carry them, with
   * exponential backoff.
   */
  private refetch(row: Watched): void {
    const { checksums, peers } = this.ports
    const others = [...peers.values()].filter(
      (peer) => peer.hosts(row.partition) && !peer.isObserver && !row.carriers.has(peer.server),
    )
    const source = peers.get(serverOfReplica(row.replica)) ?? others[row.refetches % others.length]
    row.refetchIn = source ? REPEAT_TICKS * 2 ** row.refetches++ : 1
    if (source) checksums.requestCopy(source, row.partition, row.replica)
  }

  private signed(row: Watched): void {
    const key = topicKey(row.partition, row.replica)
    row.unsigned = undefined
    if (this.found.get(key)?.state === 'unsigned') this.found.delete(key)
  }

  private report({ carriers, partition, replica }: Watched, state: ForgeryState, number: number): void {
    const finding = { partition, replica, number, state, carriers: [...carriers] }
    this.found.set(topicKey(partition, replica), finding)
    if (this.found.size > MAX_FINDINGS) this.found.delete(this.found.keys().next().value!)
    this.ports.found(finding)
  }

  private rowOf({ partition, replica }: Topic): Watched {
    const key = topicKey(partition, replica)
    let row = this.watched.get(key)
    if (!row) {
      row = { partition, replica, carriers: new Set(), refetches: 0, isToRepeat: false }
      this.watched.set(key, row)
    }
    return row
  }
}
