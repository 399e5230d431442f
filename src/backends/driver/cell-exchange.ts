import { MessageType } from '../../base/codec/message-type.js'
import { decodeTuple, messageTypeOf } from '../../base/codec/safe-cbor.js'
import { FrameError } from '../../base/model/errors.js'
import { isReplicaId, type ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { type CellPiece, type CellPosition, MAX_PIECES_OFFERED } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { DeltaSpan, Peer, PeerLink } from '../../mesh/gossip/core/peer.js'
import type { Replicator } from '../../mesh/gossip/core/replicator.js'
import { deltaFromTuple } from '../../state/codec/delta-codec.js'
import { encodeDelta } from '../../state/codec/delta-encoder.js'
import { splitDelta } from '../../state/codec/split-delta.js'
import type { Delta } from '../../state/model/cell.js'
import type { Partition } from '../../state/partition/partition.js'
import { Rewriting } from './core/rewriting.js'
import { placeOf, RowCheck, type WrongRow } from './row-check.js'
import type { Seal } from './seal.js'
import type { Call } from './session-keeper.js'

/** Pieces that wait for the backend; the replicator then waits, too. */
export const MAX_OFFERED_BYTES = 1024 * 1024
/** Bytes of one answer, about. */
const READ_BYTES = 512 * 1024
/** Bytes of deltas after which the event loop gets a turn: one large delta, or many small ones. */
const BYTES_PER_TURN = 16 * 1024
/**
 * A server that has just started runs code that is not compiled yet: a full piece blocked its event loop for 100 ms. So it
 * merges its first large pieces in slices. Each slice has one cell more than the one before, up to `LAST_SLICE_CELLS`.
 */
const FIRST_SLICE_CELLS = 16
const LAST_SLICE_CELLS = 400
/** How often replicas that are part of others by now are removed from the backend. */
const FORGET_INTERVAL_MS = 60_000

export interface CellExchangeOptions {
  readonly name: string
  readonly environment: Pick<Environment, 'clock' | 'probe' | 'scheduler'>
  readonly logger: Logger
  readonly replicator: Replicator
  readonly partitions: ReadonlyMap<string, Partition>
  readonly seal: Seal
  /** How often the rows of the backend are looked at. */
  readonly checksumIntervalMs: number
  /** There is something to do: `exchange` should be called. */
  readonly onWork: () => void
}

/**
 * The backend as a peer of the replicator. The positions of its pieces are its digest. The replicator compares them as it does
 * with any server, and sends what is missing. So a backend that has come back older or empty gets everything again. What the backend has more of is read, and goes the way of every delta into journal and state.
 */
export class CellExchange implements PeerLink {
  private peer: Peer | undefined
  /** At most `MAX_OFFERED_BYTES` and one piece. */
  private offers: CellPiece[] = []
  private offeredBytes = 0
  /**
   * An offer is under way, and nothing is taken meanwhile. Afterwards the replicator sends the state as it is by then. In it an
   * entry that was written many times is there once.
   */
  private isOffering = false
  private sliceCells = FIRST_SLICE_CELLS
  private forgottenMs = 0
  private isLookDue = false
  private checkedMs: number
  private readonly rewriting = new Rewriting()
  private readonly rows: RowCheck

  constructor(private readonly options: CellExchangeOptions) {
    this.rows = new RowCheck(options.seal)
    this.checkedMs = options.environment.clock.monotonicMs()
  }

  up(): void {
    this.peer = this.options.replicator.backendUp(`backend:${this.options.name}`, this)
    this.look()
  }

  /** There may be something new. */
  look(): void {
    this.isLookDue = true
    this.options.onWork()
  }

  /** Pieces that came with a wake-up. One that does not continue what this server has is read, with all before it. */
  arrived(pieces: readonly CellPiece[]): void {
    const { partitions } = this.options
    const next = pieces.filter(({ partition: name, replica, from, to }) => {
      const partition = partitions.get(name)
      if (!partition || !isReplicaId(replica) || replica === partition.ownReplica.replica) return false
      const known = partition.known(replica)
      if (from > known) this.look()
      return from <= known && to > known && !partition.folds.isReleased(replica)
    })
    if (this.peer) void this.take(this.peer, next)
  }

  down(): void {
    if (this.peer) this.options.replicator.backendDown(this.peer)
    this.peer = undefined
    this.dropOffers()
  }

  /** Nothing waits to be offered. */
  get isIdle(): boolean {
    return this.offers.length === 0 && (this.peer === undefined || this.peer.behind.size === 0)
  }

  /** The backend has said what it has, and has been offered the rest. */
  get isDone(): boolean {
    return this.peer?.ready === true && this.isIdle
  }

  /** A backend understands no messages. What they ask for, it shows at each exchange. */
  sendControl(): void {}

  sendBulk(bytes: Uint8Array, span?: DeltaSpan): boolean {
    if (span === undefined) return true
    if (this.isOffering || this.offeredBytes >= MAX_OFFERED_BYTES) return false
    this.offers.push({ ...span, bytes: this.options.seal.close(placeOf(span), bytes) })
    this.offeredBytes += this.offers.at(-1)!.bytes.length
    const partition = this.options.partitions.get(span.partition)
    if (span.replica === partition?.ownReplica.replica) this.rewriting.offered(span.partition, bytes.length)
    this.options.onWork()
    return true
  }

  /**
   * Offers what waits. Then looks at what the backend has, if that is due: own writes are no reason. So a backend that keeps
   * nothing gets everything again only from time to time. @throws BackendCallError
   */
  async exchange(call: Call): Promise<void> {
    const { peer } = this
    if (!peer) return
    const hasGap = await this.offer(call, peer)
    if (!hasGap && !this.isLookDue) return
    this.isLookDue = false
    const nowMs = this.options.environment.clock.monotonicMs()
    const isCheckDue = nowMs - this.checkedMs >= this.options.checksumIntervalMs
    if (isCheckDue) this.checkedMs = nowMs
    const mayForget = nowMs - this.forgottenMs >= FORGET_INTERVAL_MS
    for (const partition of this.options.partitions.values()) {
      const positions = await call(({ cells }) => cells.positions(partition.name))
      if (this.peer !== peer) return
      this.compare(peer, partition, positions, hasGap)
      await this.read(call, peer, partition, positions)
      if (mayForget) await this.forget(call, partition, positions)
      if (!isCheckDue) continue
      for (const row of await this.rows.look(call, partition, positions)) await this.repair(call, peer, row)
    }
  }

  /** Returns whether a piece was refused. */
  private async offer(call: Call, peer: Peer): Promise<boolean> {
    while (this.offers.length > 0) {
      const pieces = this.offers.slice(0, MAX_PIECES_OFFERED)
      this.isOffering = true
      const areTaken = await call(({ cells }) => cells.offer(pieces))
      if (this.peer !== peer) return false
      this.isOffering = false
      this.offers.splice(0, pieces.length)
      for (const { bytes } of pieces) this.offeredBytes -= bytes.length
      if (!areTaken) {
        // The backend has less than it had. What waits does not fit either.
        this.dropOffers()
        return true
      }
      if (peer.blocked) this.options.replicator.drained(peer)
    }
    return false
  }

  /**
   * The positions are the digest of the backend. While it is still being sent something they are behind, and the replicator
   * knows better, unless a piece was refused.
   */
  private compare(
    peer: Peer,
    partition: Partition,
    positions: readonly CellPosition[],
    hasGap: boolean,
  ): void {
    const { replicator } = this.options
    if (peer.ready && peer.hosts(partition.name) && !hasGap && !this.isIdle) return
    const rows = positions.map(({ replica, to }) => ({ replica, first: to, second: to }))
    const partitions = [{ partition: partition.name, rows }]
    peer.blocked = false
    replicator.onDigest(peer, {
      partitions,
      received: peer.deltasSent,
      afterGap: hasGap,
      wantsReply: false,
      more: false,
    })
    const { replica } = partition.ownReplica
    const own = positions.find((position) => position.replica === replica)
    if (own && this.isIdle && this.rewriting.isDue(partition.name, own.pieces))
      replicator.sendAgain(peer, partition.name, replica)
  }

  private async read(
    call: Call,
    peer: Peer,
    partition: Partition,
    positions: readonly CellPosition[],
  ): Promise<void> {
    for (const { replica, to } of positions) {
      if (!isReplicaId(replica) || replica === partition.ownReplica.replica) continue
      if (partition.known(replica) >= to) continue
      // An acknowledgement for each piece would cost the backend more than the pieces do.
      const acknowledge = this.options.replicator.deferAcknowledgements(partition.name, replica)
      try {
        await this.readUpTo(call, peer, partition, replica, to)
      } finally {
        acknowledge()
      }
      if (this.peer !== peer) return
    }
  }

  private async readUpTo(
    call: Call,
    peer: Peer,
    partition: Partition,
    replica: ReplicaId,
    to: number,
  ): Promise<void> {
    for (let known = partition.known(replica); known < to && !partition.folds.isReleased(replica); ) {
      const query = { partition: partition.name, replica, after: known, maxBytes: READ_BYTES }
      const pieces = await call(({ cells }) => cells.read(query))
      if (this.peer !== peer) return
      await this.take(peer, pieces)
      // It waits for a definition, or the journal is full: the next exchange asks again.
      if (partition.known(replica) <= known) return
      known = partition.known(replica)
    }
  }

  private async take(peer: Peer, pieces: readonly CellPiece[]): Promise<void> {
    const { environment, logger, name, replicator } = this.options
    let bytesOfTurn = 0
    for (const piece of pieces) {
      if (bytesOfTurn >= BYTES_PER_TURN) {
        await nextTurn(environment.scheduler)
        if (this.peer !== peer) return
        bytesOfTurn = 0
      }
      bytesOfTurn += piece.bytes.length
      const { partition, replica, from, to } = piece
      const bytes = this.options.seal.open(placeOf(piece), piece.bytes)
      if (!bytes) {
        // Servers that have its cells put them back at their next look.
        logger.error({ backend: name, partition, replica, from, to }, 'a row of the backend was altered')
        continue
      }
      try {
        if (messageTypeOf(bytes) !== MessageType.delta) throw new FrameError('no delta')
        const tuple = decodeTuple(bytes)
        if (bytes.length <= BYTES_PER_TURN || this.sliceCells > LAST_SLICE_CELLS)
          replicator.onDelta(peer, tuple, bytes)
        else await this.takeInSlices(peer, deltaFromTuple(tuple))
      } catch (error) {
        if (!(error instanceof FrameError)) throw error
        const place = { backend: name, partition, replica, to, error }
        logger.error(place, 'a piece in the backend cannot be read')
        return
      }
    }
  }

  private async takeInSlices(peer: Peer, delta: Delta): Promise<void> {
    const { environment, replicator } = this.options
    for (let rest: Delta | undefined = delta; rest; ) {
      await nextTurn(environment.scheduler)
      if (this.peer !== peer) return
      const [slice, next] = splitDelta(rest, this.sliceCells++)
      const bytes = encodeDelta(slice)
      replicator.onDelta(peer, decodeTuple(bytes), bytes)
      rest = next
    }
  }

  /** Their cells are in those of a successor, and every server comes to the same. */
  private async forget(call: Call, partition: Partition, positions: readonly CellPosition[]): Promise<void> {
    const released = positions.filter(({ replica }) => partition.folds.isReleased(replica))
    if (released.length === 0) return
    this.forgottenMs = this.options.environment.clock.monotonicMs()
    for (const { replica } of released) await call(({ cells }) => cells.forget(partition.name, replica))
  }

  /** This server has all cells of that replica: they take the place of all its rows. */
  private async repair(call: Call, peer: Peer, row: WrongRow): Promise<void> {
    const { environment, logger, name, replicator } = this.options
    const { partition, replica, what } = row
    logger.error({ backend: name, ...row }, `a row of the backend is ${what}: it is written again`)
    environment.probe?.storedRowWrong?.(row)
    await call(({ cells }) => cells.forget(partition, replica))
    if (this.peer === peer && isReplicaId(replica)) replicator.sendAgain(peer, partition, replica)
  }

  private dropOffers(): void {
    this.isOffering = false
    this.offers = []
    this.offeredBytes = 0
  }
}
