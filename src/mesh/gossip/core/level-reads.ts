import { encodeMessage } from '../../../base/codec/encode.js'
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete } from '../../../state/partition/replica-state.js'
import type { Acknowledgements } from './acknowledgements.js'
import { type KnownRows, knownRows, RowParts } from './digest-parts.js'
import { type PartitionRows, rowsInParts } from './messages.js'
import type { Contact, PeerLink } from './peer.js'
import {
  type PositionsMessage,
  type PositionsRequest,
  positionsRequestToTuple,
  positionsToTuple,
} from './position-messages.js'
import { type Admission, type LastingServers, Quorum } from './quorum.js'

/** The read levels that need more than the local state. */
export type FreshLevel = 'QUORUM' | 'STRONG'

export interface LevelRead {
  readonly partition: Partition
  readonly level: FreshLevel
  /** Asks this one server, instead of as many as the level requires. */
  readonly from?: string | undefined
  /** The caller wants only the positions, and need not wait until this server has reached them. */
  readonly onlyAsks?: boolean
  /**
   * Called when the state is fresh enough. Read it synchronously in this call. `positions` has the highest sequence
   * number of each replica in the answers.
   */
  ready(positions: ReadonlyMap<ReplicaId, number>): void
}

export interface LevelReadPorts {
  readonly serverId: string
  readonly partitions: ReadonlyMap<string, Partition>
  readonly acknowledgements: Acknowledgements
  /** All servers that host the partition, this one included, whether alive or not. */
  knownServers(partition: string): readonly string[]
  /** The default is 'admitted'. */
  admissionOf?(server: string): Admission
  lasting?(): LastingServers
  /** Whether this server has met its mesh. Until then it cannot know the size of a majority. */
  isReady(): boolean
  /** See `Router.routedLinkTo`. */
  routedLinkTo?(server: string): PeerLink | undefined
  /** Where this process begins to number its requests, so that it ignores a late answer to an earlier process. */
  readonly firstNumber?: number
  /** Continues on a later turn of the event loop. */
  soon(task: () => void): void
}

/** How far a read has got: servers that have answered, this one included. */
export interface ReadProgress {
  readonly answered: number
  readonly needed: number
}

/** The most read rounds in flight for one partition and level. Later reads share the next round. */
export const MAX_ROUNDS = 16

/** A batch of reads that are answered together. All of them began before the round's requests were sent. */
interface Round {
  /** 0 until the round's requests are sent. */
  number: number
  readonly partition: Partition
  readonly level: FreshLevel
  readonly from: string | undefined
  readonly onlyAsks: boolean
  readonly reads: Set<LevelRead>
  /** Other servers that have answered. */
  readonly answered: Set<string>
  /** The highest sequence number of each replica in their answers. */
  readonly points: Map<ReplicaId, number>
  /** The replica on which this server was last found to be behind, which is checked first. */
  behind: ReplicaId | undefined
}

/** What is under way with one server: one request at a time. */
interface Asking {
  readonly peer: Contact
  readonly isLinked: boolean
  /** The request travels over other servers, because the link is missing or silent, and may get lost. */
  isRouted: boolean
  /** The request was unanswered at the last `retry` already. */
  isLate: boolean
  /** Rounds that it has not answered, in the order of their numbers. */
  readonly rounds: Set<Round>
  requested: number | undefined
  parts: RowParts
}

/**
 * Reads that see more than this server happens to hold. A QUORUM read asks the other servers what their journals hold.
 * It waits for the answers of a majority of the known servers and takes the greatest number of each replica. The read
 * is ready when this server's state has reached these numbers. A write that was durable on a majority before the read
 * began is on at least one server that has answered since (invariant L1). STRONG asks all of them. Calls and messages
 * in, messages out. There is no time limit here: each caller sets its own.
 *
 * Each server has one request under way, however many reads wait: those that begin meanwhile go with the next.
 */
export class LevelReads {
  /** At most one for each server that reads are asking, removed when they end or its link does. */
  private readonly asking = new Map<string, Asking>()
  /** The rounds in flight, each removed when it ends. Beyond `MAX_ROUNDS`, further reads share the next round. */
  private readonly rounds = new Set<Round>()
  /** The rounds whose requests have not been sent yet. New reads join these. A round is removed when it is sent. */
  private readonly open = new Map<string, Round>()
  /** Counts the rounds in flight against `MAX_ROUNDS`, until they end. */
  private readonly flying = new Map<string, number>()
  /** The round of each waiting read, until the read ends. */
  private readonly roundOf = new Map<LevelRead, Round>()
  private lastNumber: number
  private sendingSoon = false
  private readonly known: KnownRows

  constructor(private readonly ports: LevelReadPorts) {
    this.known = knownRows(ports.partitions)
    this.lastNumber = ports.firstNumber ?? 0
  }

  begin(read: LevelRead): void {
    const { from, level, onlyAsks = false, partition } = read
    const key = keyOf(read)
    let round = this.open.get(key)
    if (!round) {
      round = {
        number: 0,
        partition,
        level,
        from,
        onlyAsks,
        reads: new Set(),
        answered: new Set(),
        points: new Map(),
        behind: undefined,
      }
      this.open.set(key, round)
      this.rounds.add(round)
    }
    round.reads.add(read)
    this.roundOf.set(read, round)
    this.sendSoon()
    // A server that is alone has nobody to ask.
    this.checkRound(round)
  }

  /** Cancels a read whose caller is no longer waiting. */
  cancel(read: LevelRead): void {
    const round = this.roundOf.get(read)
    if (!round) return
    this.roundOf.delete(read)
    round.reads.delete(read)
    if (round.reads.size === 0) this.end(round)
  }

  /** Whether any read waits for writes, and not only for answers. */
  get isWaiting(): boolean {
    return [...this.rounds].some(({ onlyAsks }) => !onlyAsks)
  }

  progress(read: LevelRead): ReadProgress {
    const round = this.roundOf.get(read)
    return { answered: round ? this.answers(round) : 1, needed: this.needed(read) }
  }

  linkUp(peer: Contact): void {
    this.startAsking(peer, false)
    this.sendSoon()
  }

  /** Call periodically. It repeats the requests that may have been lost, and uses routes that are new. */
  retry(): void {
    for (const [server, asking] of this.asking) {
      if (!asking.isLinked && (asking.isLate || asking.rounds.size === 0)) this.asking.delete(server)
      else if (this.mayBeLost(asking)) this.abandonRequest(asking)
      else asking.isLate = asking.requested !== undefined
    }
    this.askBeyondLinks(this.rounds)
    this.sendSoon()
  }

  /** No effect when a newer link to that server has taken the place of this one. */
  linkDown(server: string, link: PeerLink): void {
    if (this.asking.get(server)?.peer.link === link) this.asking.delete(server)
  }

  onRequest(peer: Contact, { number, partitions: names }: PositionsRequest): void {
    const hosted = [...new Set(names)].flatMap((name) => this.ports.partitions.get(name) ?? [])
    const parts = rowsInParts(hosted.map((partition) => this.durable(partition)))
    for (const [position, partitions] of parts.entries()) {
      const more = position < parts.length - 1
      peer.link.sendControl(encodeMessage(positionsToTuple({ number, partitions, more })))
    }
  }

  onPositions(peer: Contact, { number, partitions, more }: PositionsMessage): void {
    const asking = this.asking.get(peer.server)
    if (asking?.requested !== number || (!asking.isRouted && asking.peer !== peer)) return
    asking.parts.add(partitions)
    if (more) return
    const { isCut, partitions: parts } = asking.parts
    this.endRequest(asking)
    // A truncated answer does not count (invariant L1). Ask again, since the unknown replicas will soon be known
    // here.
    if (isCut) {
      this.sendSoon()
      return
    }
    for (const round of asking.rounds) {
      if (round.number > number) break
      asking.rounds.delete(round)
      takeAnswer(round, peer.server, parts)
      this.checkRound(round)
    }
    this.sendSoon()
  }

  /** The state, the membership or the readiness has changed. */
  check(): void {
    for (const round of this.rounds) this.checkRound(round)
  }

  private startAsking(peer: Contact, isRouted: boolean): void {
    const asked = [...this.rounds].filter((round) => round.number > 0 && isFor(round, peer))
    const rounds = new Set(asked.sort((left, right) => left.number - right.number))
    const parts = new RowParts(this.known)
    const way = { peer, isLinked: !isRouted, isRouted }
    this.asking.set(peer.server, { ...way, isLate: false, rounds, requested: undefined, parts })
  }

  /** A link loses nothing while it is open, but a silent one stays open for longer than a reader waits. */
  private mayBeLost({ isLate, isRouted, peer, requested }: Asking): boolean {
    if (requested === undefined) return false
    return isRouted ? isLate : this.ports.routedLinkTo?.(peer.server) !== undefined
  }

  /** The next request gets a new number, so that the last part of a late answer cannot pass for a whole one. */
  private abandonRequest(asking: Asking): void {
    this.endRequest(asking)
    this.lastNumber += 1
  }

  private endRequest(asking: Asking): void {
    asking.parts = new RowParts(this.known)
    asking.requested = undefined
    asking.isLate = false
  }

  private askBeyondLinks(rounds: Iterable<Round>): void {
    for (const { answered, from, partition } of rounds) {
      for (const server of from === undefined ? this.ports.knownServers(partition.name) : [from]) {
        const link =
          this.asking.has(server) || answered.has(server) ? undefined : this.ports.routedLinkTo?.(server)
        if (link) this.startAsking({ server, link }, true)
      }
    }
  }

  private sendSoon(): void {
    if (this.sendingSoon || this.rounds.size === 0) return
    this.sendingSoon = true
    this.ports.soon(() => {
      this.sendingSoon = false
      this.askBeyondLinks(this.open.values())
      this.closeOpen()
      for (const asking of this.asking.values()) this.send(asking)
    })
  }

  /** Closes the open rounds to new reads as soon as some server is free to take a request. */
  private closeOpen(): void {
    const all = [...this.asking.values()]
    if (all.every(({ requested }) => requested !== undefined)) return
    for (const [key, round] of this.open) {
      const flying = this.flying.get(key) ?? 0
      if (flying >= MAX_ROUNDS) continue
      this.flying.set(key, flying + 1)
      this.open.delete(key)
      round.number = ++this.lastNumber
      for (const { peer, rounds } of all) if (isFor(round, peer)) rounds.add(round)
    }
  }

  private send(asking: Asking): void {
    if (asking.requested !== undefined || asking.rounds.size === 0) return
    const partitions = [...new Set([...asking.rounds].map(({ partition }) => partition.name))]
    const number = this.lastNumber
    asking.requested = number
    const route = asking.isLinked ? this.ports.routedLinkTo?.(asking.peer.server) : asking.peer.link
    asking.isRouted = route !== undefined
    const link = route ?? asking.peer.link
    link.sendControl(encodeMessage(positionsRequestToTuple({ number, partitions })))
  }

  private checkRound(round: Round): void {
    if (!this.isAnswered(round) || !(round.onlyAsks || hasReached(round))) return
    const reads = [...round.reads]
    this.end(round)
    for (const read of reads) this.roundOf.delete(read)
    for (const read of reads) read.ready(round.points)
  }

  private end(round: Round): void {
    const key = keyOf(round)
    this.rounds.delete(round)
    if (this.open.get(key) === round) this.open.delete(key)
    else this.landed(key)
    for (const { rounds } of this.asking.values()) rounds.delete(round)
    this.sendSoon()
  }

  private landed(key: string): void {
    const flying = this.flying.get(key)! - 1
    if (flying > 0) this.flying.set(key, flying)
    else this.flying.delete(key)
  }

  private isAnswered({ answered, from, level, partition }: Round): boolean {
    if (from !== undefined) return answered.size > 0
    if (!this.ports.isReady()) return false
    const known = this.ports.knownServers(partition.name)
    const heard = known.filter((server) => server === this.ports.serverId || answered.has(server))
    return level === 'STRONG' ? heard.length === known.length : this.quorumOf(known).isMetBy(heard)
  }

  private quorumOf(known: readonly string[]): Quorum {
    return new Quorum(
      known,
      (server) => this.ports.admissionOf?.(server) ?? 'admitted',
      this.ports.lasting?.(),
    )
  }

  private answers({ answered, from, partition }: Round): number {
    if (from !== undefined) return 1 + answered.size
    const known = this.ports.knownServers(partition.name)
    return 1 + known.filter((server) => answered.has(server)).length
  }

  private needed({ from, level, partition }: Question): number {
    if (from !== undefined) return 2
    const known = this.ports.knownServers(partition.name)
    const needed = level === 'STRONG' ? known.length : this.quorumOf(known).size
    return this.ports.isReady() ? needed : Math.max(2, needed)
  }

  /** What this server's journal holds of a partition; of its own writes, only what is durable has a number. */
  private durable(partition: Partition): PartitionRows {
    const { acknowledgements, serverId } = this.ports
    const rows = partition.replicas().map(({ replica, known }) => {
      const isOwn = serverOfReplica(replica) === serverId
      const sequence = isOwn ? known : acknowledgements.get(serverId, partition.name, replica)
      return { replica, sequence }
    })
    return { partition: partition.name, rows: rows.filter(({ sequence }) => sequence > 0) }
  }
}

/** What the reads of one round have in common. */
type Question = Pick<LevelRead, 'from' | 'level' | 'onlyAsks' | 'partition'>

function keyOf({ from = '', level, onlyAsks = false, partition }: Question): string {
  return `${level}\n${partition.name}\n${from}\n${onlyAsks}`
}

function isFor({ from }: Round, { server }: Contact): boolean {
  return from === undefined || from === server
}

function takeAnswer(round: Round, server: string, parts: readonly PartitionRows[]): void {
  // Whoever only asks what a server holds also has to hear that it lacks the whole partition.
  if (round.onlyAsks) round.answered.add(server)
  for (const { partition, rows } of parts) {
    if (partition !== round.partition.name) continue
    round.answered.add(server)
    for (const { replica, sequence } of rows) {
      if (sequence > (round.points.get(replica) ?? 0)) round.points.set(replica, sequence)
    }
  }
}

/**
 * Whether the partition includes a replica's writes up to `number`. Reaching the sequence number is not enough,
 * because overwritten cells may be missing until the horizon is reached too (invariant D3).
 */
export function hasWritesUpTo(partition: Partition, replica: ReplicaId, number: number): boolean {
  const state = partition.replica(replica)
  // A released replica's cells are included in those of its successor, which held them all.
  if (state === undefined) return partition.folds.isReleased(replica)
  return state.known >= number && isComplete(state)
}

/** Whether the local state includes every write that the answers reported. */
function hasReached(round: Round): boolean {
  const { partition, points } = round
  const isThere = (replica: ReplicaId) => hasWritesUpTo(partition, replica, points.get(replica)!)
  if (round.behind !== undefined && !isThere(round.behind)) return false
  for (const replica of points.keys()) {
    if (isThere(replica)) continue
    round.behind = replica
    return false
  }
  return true
}
