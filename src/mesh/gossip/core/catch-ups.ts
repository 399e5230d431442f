import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { deltaFromTuple } from '../../../state/codec/delta-codec.js'
import type { Delta } from '../../../state/model/cell.js'
import { topicKey } from './acknowledgements.js'
import type { DigestMessage } from './messages.js'
import type { Peer, Topic } from './peer.js'
import type { ReplicatorPorts } from './ports.js'

/**
 * The most bytes of catch-up that are buffered for all peers together. A larger catch-up is merged piece by piece.
 */
export const MAX_CATCH_UP_BYTES = 16 * 1024 * 1024
/**
 * After this many anti-entropy rounds a catch-up is merged piece by piece, so that slow or flapping links make
 * progress.
 */
export const MAX_CATCH_UP_ROUNDS = 20
/**
 * Buffered pieces are dropped after this many rounds without a new one. The sender starts again at the next digest.
 */
export const IDLE_ROUNDS = 10
/** A topic's round count is dropped after this many rounds without a piece. */
const FORGET_ROUNDS = 600
/**
 * One call stops merging after this many bytes. The limit is low because the first merges run before the JIT has
 * compiled the code.
 */
const BYTES_AT_ONCE = 4 * 1024

/** Consecutive pieces of one replica from one peer. */
interface CatchUp extends Topic {
  readonly peer: Peer
  /** The pieces stay encoded, because decoded cells take ten times the memory. */
  readonly pieces: Uint8Array[]
  /** How many leading pieces may be merged. */
  ready: number
  to: number
  horizon: number
  lastRound: number
}

/** How long a topic has been waited for, over all links. */
interface Wait {
  rounds: number
  lastRound: number
}

export interface CatchUpActions {
  merge(peer: Peer, delta: Delta, bytes: Uint8Array): void
  requestDigest(peer: Peer): void
}

/**
 * Buffers the pieces of a catch-up until the last one has arrived (invariant D7, docs/internals/replication.md). A
 * piece omits cells that later writes have overwritten, so it may contain only half of a batch. If the sender were
 * then lost permanently, the batch would stay half applied. Buffered pieces are not journalled, acknowledged or
 * forwarded. Pure: no time and no IO.
 */
export class CatchUps {
  /**
   * The pieces that wait for their last one, by peer and topic, until they are merged or the link ends. At
   * `MAX_CATCH_UP_BYTES` they are merged anyway, and at twice as much further ones are requested again.
   */
  private readonly byPeer = new Map<Peer, Map<string, CatchUp>>()
  /** By topic. An entry is removed when a delta reaches its horizon, or after `FORGET_ROUNDS`. */
  private readonly waits = new Map<string, Wait>()
  private bytes = 0
  private round = 0
  private isResuming = false

  constructor(
    private readonly ports: Pick<ReplicatorPorts, 'partitions' | 'canStore' | 'soon'>,
    private readonly actions: CatchUpActions,
  ) {}

  get isEmpty(): boolean {
    return this.byPeer.size === 0
  }

  /** Deltas of that peer that are not merged yet. */
  countOf(peer: Peer): number {
    let count = 0
    for (const { pieces } of this.byPeer.get(peer)?.values() ?? []) count += pieces.length
    return count
  }

  /**
   * Returns true if the delta was buffered or refused. Otherwise the caller merges it now, or detects a gap before
   * it.
   */
  holds(peer: Peer, delta: Delta, bytes: Uint8Array): boolean {
    if (delta.repair || (this.isEmpty && this.waits.size === 0 && delta.to === delta.horizon)) return false
    const topic = topicKey(delta.partition, delta.replica)
    const catchUp = this.continued(peer, topic, delta) ?? this.begin(peer, topic, delta)
    if (!catchUp) return false
    // Pieces are arriving faster than the journal accepts them, so refuse this one and resynchronise later.
    if (this.bytes > 2 * MAX_CATCH_UP_BYTES) {
      peer.needsReset = true
      return true
    }
    catchUp.pieces.push(Uint8Array.prototype.slice.call(bytes))
    this.bytes += bytes.length
    catchUp.to = delta.to
    catchUp.horizon = Math.max(catchUp.horizon, delta.horizon)
    catchUp.lastRound = this.round
    if (!this.mustWait(topic, catchUp)) this.release(catchUp)
    return true
  }

  /**
   * A peer that is itself below the horizon cannot send the rest, so its pieces are merged now and compared later
   * (invariant D5).
   */
  onDigest(peer: Peer, { partitions }: DigestMessage): void {
    const catchUps = this.byPeer.get(peer)
    if (!catchUps) return
    for (const { partition, rows } of partitions) {
      for (const { replica, sequence: known, horizon } of rows) {
        const catchUp = known < horizon ? catchUps.get(topicKey(partition, replica)) : undefined
        if (catchUp?.to === known) this.release(catchUp)
      }
    }
  }

  /** Pieces that are ready are still merged. */
  linkDown(peer: Peer): void {
    for (const catchUp of this.byPeer.get(peer)?.values() ?? []) this.dropUnready(catchUp)
  }

  /** A round of anti-entropy. */
  tick(): void {
    this.round += 1
    for (const [topic, { lastRound }] of this.waits)
      if (this.round - lastRound > FORGET_ROUNDS) this.waits.delete(topic)
    for (const [peer, catchUps] of this.byPeer) {
      for (const catchUp of catchUps.values()) {
        const isKnown = catchUp.to <= this.positionOf(catchUp).known
        if (isKnown || this.round - catchUp.lastRound > IDLE_ROUNDS) this.dropUnready(catchUp)
      }
      this.actions.requestDigest(peer)
    }
    this.resume()
  }

  /**
   * Returns the catch-up that the delta continues. If the sender has restarted or skipped a range, the incomplete
   * pieces are dropped.
   */
  private continued(peer: Peer, topic: string, { from }: Delta): CatchUp | undefined {
    const catchUp = this.byPeer.get(peer)?.get(topic)
    if (!catchUp || from === catchUp.to) return catchUp
    this.dropUnready(catchUp)
    if (catchUp.ready === 0 || from > this.positionOf(catchUp).known) return undefined
    catchUp.horizon = 0
    return catchUp
  }

  private begin(peer: Peer, topic: string, delta: Delta): CatchUp | undefined {
    const { partition, replica, from, to } = delta
    const { known } = this.positionOf(delta)
    if (from > known || to <= known || !this.mustWait(topic, delta)) return undefined
    const catchUp = { peer, partition, replica, pieces: [], ready: 0, to, horizon: 0, lastRound: this.round }
    this.byPeer.set(peer, (this.byPeer.get(peer) ?? new Map()).set(topic, catchUp))
    return catchUp
  }

  /** Whether the piece must be buffered. If so, the current round counts towards the topic's limit. */
  private mustWait(topic: string, span: Topic & Pick<Delta, 'to' | 'horizon'>): boolean {
    if (span.horizon <= span.to) this.waits.delete(topic)
    if (span.horizon <= Math.max(span.to, this.positionOf(span).horizon)) return false
    const wait = this.waits.get(topic) ?? { rounds: 0, lastRound: this.round }
    this.waits.set(topic, wait)
    if (wait.lastRound < this.round) wait.rounds += 1
    wait.lastRound = this.round
    if (this.bytes > MAX_CATCH_UP_BYTES) wait.rounds = MAX_CATCH_UP_ROUNDS
    return wait.rounds < MAX_CATCH_UP_ROUNDS
  }

  private positionOf({ partition, replica }: Topic): { known: number; horizon: number } {
    return this.ports.partitions.get(partition)?.replica(replica) ?? { known: 0, horizon: 0 }
  }

  private release(catchUp: CatchUp): void {
    catchUp.ready = catchUp.pieces.length
    this.resume()
  }

  /** Merges a piece, or a few small ones. The rest follows on later turns, or at a tick when the journal is full. */
  private resume(): void {
    let merged = 0
    for (const catchUps of this.byPeer.values()) {
      for (const catchUp of catchUps.values()) {
        while (catchUp.ready > 0 && this.ports.canStore()) {
          if (merged >= BYTES_AT_ONCE) {
            this.resumeSoon()
            return
          }
          const bytes = catchUp.pieces.shift()!
          catchUp.ready -= 1
          this.removed(catchUp, [bytes])
          merged += bytes.length
          this.actions.merge(catchUp.peer, deltaFromTuple(decodeTuple(bytes)), bytes)
        }
      }
    }
  }

  private resumeSoon(): void {
    if (this.isResuming) return
    this.isResuming = true
    this.ports.soon(() => {
      this.isResuming = false
      this.resume()
    })
  }

  private dropUnready(catchUp: CatchUp): void {
    const dropped = catchUp.pieces.splice(catchUp.ready)
    // Make sure that no later piece is taken as a continuation of the dropped ones.
    if (dropped.length > 0) catchUp.to = -1
    this.removed(catchUp, dropped)
  }

  private removed({ partition, peer, pieces, replica }: CatchUp, gone: readonly Uint8Array[]): void {
    for (const { length } of gone) this.bytes -= length
    if (pieces.length > 0) return
    const catchUps = this.byPeer.get(peer)!
    catchUps.delete(topicKey(partition, replica))
    if (catchUps.size === 0) this.byPeer.delete(peer)
  }
}
