/**
 * A hub pays for frames and not for moves, so a loaded one collects the moves that nobody awaits, and sends each peer one
 * delta of each writer in a *round*. A flat mesh has no relays, so its writers do that themselves.
 *
 * A move waits for at most one round on its way, because a hub that has held it tells the next one to pass it on. Its writer
 * sends the same message as soon as somebody waits for it (own-moves.ts). A round only delays, as a slow link would, and so
 * safety depends neither on its length nor on the clocks. See docs/internals/overlay.md.
 */

import { type ReplicaId, serverOfReplica } from '../../../../base/model/identity.js'
import { CellKind, type Delta } from '../../../../state/model/cell.js'
import type { ReplicaState } from '../../../../state/partition/partition.js'
import { EdgeFeed } from '../edge-feed.js'
import type { ReplicaRow } from '../messages.js'
import type { Peer } from '../peer.js'
import { encodePassOn, type PassOn } from './pass-on-message.js'
import type { RoundPorts } from './round-ports.js'

/** Events, shared state, members and provisional withdrawals never wait for a round. */
const KINDS_OF_MOVES: ReadonlySet<number> = new Set([
  CellKind.counter,
  CellKind.operation,
  CellKind.tally,
  CellKind.saveNumber,
  CellKind.clock,
  CellKind.held,
])

/** A server is loaded while `RoundTuning.busyDeltas` deltas lie within this time. */
const LOADED_WITHIN_MS = 1_000

/** Writes that this server was asked to pass on before it had them. */
interface Expected {
  sequence: number
  /** Members only. Undefined stands for all servers. */
  readonly waiters: Set<string | undefined>
}

/** Holds moves back until the next round, or until it is asked to pass them on. */
export class Rounds {
  /** The replicas of which each peer lacks moves. The next round empties it. */
  private readonly held = new Map<Peer, Set<ReplicaId>>()
  /** A row is removed when its writes arrive, or with its replica. */
  private readonly expected = new Map<ReplicaId, Expected>()
  /** When the latest `busyDeltas` deltas of moves were written or merged, oldest first. */
  private readonly deltasMs: number[] = []
  /** The rounds of all hubs arrive at about the same time, and should reach an edge in few frames. */
  private readonly edges: EdgeFeed
  private isRoundDue = false
  private isEnded = false

  constructor(private readonly ports: RoundPorts) {
    this.edges = new EdgeFeed(ports.after, (edge) => this.sendHeld(edge))
  }

  /** In a small mesh, a round saves too little to be worth its delay. */
  get areInUse(): boolean {
    return this.ports.memberCount() > this.ports.tuning.aboveMembers
  }

  /** Counts newly written or merged deltas towards the load, and returns whether they may wait. */
  mayWait(deltas: readonly Delta[]): boolean {
    if (this.isEnded || !this.areInUse || deltas.length === 0 || !deltas.every(hasOnlyMoves)) return false
    const { deltasMs, ports } = this
    const nowMs = ports.clock.monotonicMs()
    const isLoaded =
      deltasMs.length === ports.tuning.busyDeltas && nowMs - (deltasMs[0] ?? nowMs) <= LOADED_WITHIN_MS
    if (deltasMs.push(nowMs) > ports.tuning.busyDeltas) deltasMs.shift()
    return isLoaded
  }

  /**
   * Decides how a delta that came from `source` is relayed. The returned function is true for a peer that is not to be sent it
   * now, because it is held for that peer or left to another hub.
   */
  relaying({ replica }: ReplicaState, source: Peer, delta: Delta): ((peer: Peer) => boolean) | undefined {
    const { peers, place } = this.ports
    const mayWait = this.mayWait([delta])
    // A source without rounds would not say when the moves are awaited.
    if (!this.areInUse || place().tier !== 'core' || !source.usesRounds) return undefined
    const leavesCore = this.isBroughtToCoreByOthers(serverOfReplica(replica), source)
    return (peer) => {
      if (peers.get(peer.server) !== peer) return false
      if (leavesCore && peer.stance.tier === 'core') return true
      if (mayWait) this.hold(peer, replica)
      return mayWait
    }
  }

  /** Call it after a merged delta has been relayed or held. */
  relayed({ known, replica }: ReplicaState, source: Peer): void {
    // The next hub cannot see that this writer would never ask for its moves to be passed on.
    if (!source.usesRounds && source.stance.tier === 'edge' && this.areInUse)
      this.passOn({ replica, sequence: known }, undefined, true)
    const expected = this.expected.get(replica)
    if (!expected) return
    if (known >= expected.sequence) this.expected.delete(replica)
    for (const waiter of expected.waiters) this.passOn({ replica, sequence: known }, waiter, true)
  }

  hold(peer: Peer, replica: ReplicaId): void {
    this.held.set(peer, (this.held.get(peer) ?? new Set<ReplicaId>()).add(replica))
    if (this.isRoundDue) return
    this.isRoundDue = true
    const { after, clock, tuning } = this.ports
    // Rounds follow the wall clock, so that an edge gets those of all hubs together, and journals them in one write.
    after(tuning.everyMs - (clock.wallMs() % tuning.everyMs), () => {
      this.isRoundDue = false
      this.sendRound()
    })
  }

  onPassOn(source: Peer, { waiter, writes }: PassOn): void {
    if (waiter !== undefined && !this.ports.isMember(waiter)) return
    const isFromEdge = source.stance.tier === 'edge'
    for (const row of writes) {
      const state = this.ports.shared().replica(row.replica)
      if (!state) continue
      if (state.known < row.sequence) this.expect(row, waiter)
      else if (isFromEdge) this.passOn(row, waiter, true)
      else if (waiter !== undefined) this.passOn(row, waiter, false)
    }
    if (waiter === undefined) this.feedEdges()
  }

  /**
   * Sends a replica's moves towards the waiter, or to all peers. `isFirstHop` has the next hubs pass them on too, and is set on
   * the writer and on a hub that is linked with it.
   */
  passOn(row: ReplicaRow, waiter: string | undefined, isFirstHop: boolean): void {
    const { peers, serverId } = this.ports
    const writer = serverOfReplica(row.replica)
    const tellsCore = isFirstHop && (writer === serverId || peers.has(writer))
    for (const peer of this.towards(waiter, writer)) {
      const isCore = peer.stance.tier === 'core'
      const wasHeld = this.held.get(peer)?.delete(row.replica) === true
      // An edge asks a hub other than its feeder only if the feeder may have failed to bring its writes to the core.
      const isOwed = tellsCore && isCore && peer.ready && peer.server !== writer && !peer.linked.has(writer)
      if (wasHeld || isOwed) this.ports.send(peer, new Set([row.replica]))
      if (tellsCore && isCore && peer.server !== waiter) this.tell(peer, { waiter, writes: [row] })
    }
  }

  /** The bulk queue keeps the message behind its deltas. If that queue is full, the link is slower than a round anyway. */
  tell(hub: Peer, message: PassOn): void {
    if (hub.usesRounds) hub.link.sendBulk(encodePassOn(message))
  }

  /** Sends what is held, and holds nothing from now on, because this server is stopping. */
  end(): void {
    this.isEnded = true
    for (const peer of [...this.held.keys()]) this.sendHeld(peer)
  }

  /** Call it periodically. */
  forgetDroppedReplicas(): void {
    for (const replica of this.expected.keys())
      if (!this.ports.shared().replica(replica)) this.expected.delete(replica)
  }

  /**
   * An edge's writes are brought to the core by its feeder alone, or each hub would get them twice. An edge also passes on
   * writes of others after a digest. This hub does not follow how many of those the core has, and would send all since their
   * last digests.
   */
  private isBroughtToCoreByOthers(writer: string, source: Peer): boolean {
    const { peers } = this.ports
    if (source.stance.tier !== 'edge') return false
    if (source.server === writer) return source.stance.ask === 'relay'
    const isHubOfWriter = ({ linked, stance }: Peer) => stance.tier === 'core' && linked.has(writer)
    return !peers.has(writer) && [...peers.values()].some(isHubOfWriter)
  }

  /** The peers over which a writer's deltas reach the waiter. */
  private towards(waiter: string | undefined, writer: string): Peer[] {
    const { peers, serverId } = this.ports
    if (waiter === undefined) return [...peers.values()]
    const direct = peers.get(waiter)
    const isFedElsewhere = direct?.stance.tier === 'edge' && direct.stance.ask !== 'feed'
    if (direct && (writer === serverId || !isFedElsewhere)) return [direct]
    return [...peers.values()].filter(({ linked }) => linked.has(waiter))
  }

  private expect({ replica, sequence }: ReplicaRow, waiter: string | undefined): void {
    const expected = this.expected.get(replica) ?? { sequence, waiters: new Set() }
    expected.sequence = Math.max(expected.sequence, sequence)
    expected.waiters.add(waiter)
    this.expected.set(replica, expected)
  }

  private sendRound(): void {
    for (const peer of [...this.held.keys()]) if (peer.stance.tier !== 'edge') this.sendHeld(peer)
    this.feedEdges()
  }

  private feedEdges(): void {
    for (const peer of this.held.keys()) if (peer.stance.tier === 'edge') this.edges.add(peer)
    this.edges.flush()
  }

  private sendHeld(peer: Peer): void {
    const replicas = this.held.get(peer)
    this.held.delete(peer)
    if (!replicas?.size) return
    this.ports.send(peer, replicas)
    if (peer.stance.tier !== 'core') return
    const writes = [...replicas].map((replica) => ({ replica, sequence: peer.position('', replica) }))
    this.tell(peer, { waiter: undefined, writes })
  }
}

function hasOnlyMoves({ cells, repair }: Delta): boolean {
  return !repair && cells.every(({ kind }) => KINDS_OF_MOVES.has(kind))
}
