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
import type { Authenticator } from './authenticator.js'
import { Rewriting } from './core/rewriting.js'
import { compressPiece, decompressPiece, isCompressed, isWorthCompressing } from './piece-codec.js'
import { PieceReaders } from './piece-readers.js'
import { placeOf, RowCheck, type WrongRow } from './row-check.js'
import type { Call } from './session-keeper.js'

/** The most bytes of pieces queued for the backend, beyond which the replicator pauses. */
export const MAX_OFFERED_BYTES = 1024 * 1024
/** The approximate size of one read. */
const READ_BYTES = 512 * 1024
/** Bytes of deltas after which the event loop gets a turn: one large delta, or many small ones. */
const BYTES_PER_TURN = 16 * 1024
/**
 * A full piece blocks a freshly started server's event loop for about 100 ms, because the JIT has not compiled the
 * merge yet. The first large pieces are therefore merged in slices, each one cell larger than the last, up to
 * `LAST_SLICE_CELLS`.
 */
const FIRST_SLICE_CELLS = 16
const LAST_SLICE_CELLS = 400
/** How often replicas that have been folded into a successor are removed from the backend. */
const FORGET_INTERVAL_MS = 60_000

export interface CellExchangeOptions {
  readonly name: string
  readonly environment: Pick<Environment, 'clock' | 'compressor' | 'probe' | 'scheduler'>
  readonly logger: Logger
  readonly replicator: Replicator
  readonly partitions: ReadonlyMap<string, Partition>
  readonly authenticator: Authenticator
  readonly serverId: string
  /** Whether large pieces are compressed. */
  readonly compression: boolean
  /** How often the backend's rows are verified. */
  readonly checksumIntervalMs: number
  /** Asks the owner to call `exchange`. */
  readonly onWork: () => void
}

/**
 * Presents the backend to the replicator as a peer, with the positions of its pieces as the digest. The replicator
 * sends whatever is missing, as it does for any server, so a backend that comes back older or empty is refilled.
 * Pieces that are new to this server are read, and are journalled and merged like any other delta.
 */
export class CellExchange implements PeerLink {
  private peer: Peer | undefined
  /** Neither compressed nor authenticated yet. At most `MAX_OFFERED_BYTES` and one piece. */
  private offers: CellPiece[] = []
  private offeredBytes = 0
  /**
   * An offer is in flight, and no deltas are accepted meanwhile. The replicator then sends the latest state, which
   * coalesces repeated writes to one entry.
   */
  private isOffering = false
  private sliceCells = FIRST_SLICE_CELLS
  private forgottenMs = 0
  private isLookDue = false
  private checkedMs: number
  private readonly rewriting = new Rewriting()
  private readonly rows: RowCheck
  private readonly readers: PieceReaders
  /** The last piece of this server that the backend has taken. Each partition keeps its one row. */
  private readonly taken = new Map<string, Pick<CellPosition, 'replica' | 'to'>>()

  constructor(private readonly options: CellExchangeOptions) {
    this.rows = new RowCheck(options.authenticator)
    this.readers = new PieceReaders(options.serverId)
    this.checkedMs = options.environment.clock.monotonicMs()
  }

  up(): void {
    this.peer = this.options.replicator.backendUp(`backend:${this.options.name}`, this)
    this.look()
  }

  /** Schedules a check for new pieces. */
  look(): void {
    this.isLookDue = true
    this.options.onWork()
  }

  /**
   * Merges pieces that arrived with a notification. If one leaves a gap, the missing range is read from the backend.
   */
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
    this.readers.down()
    this.dropOffers()
  }

  /** Nothing waits to be offered. */
  get isIdle(): boolean {
    return this.offers.length === 0 && (this.peer === undefined || this.peer.behind.size === 0)
  }

  /** Whether the backend has reported its positions and has been offered everything that it lacked. */
  get isDone(): boolean {
    return this.peer?.ready === true && this.isIdle
  }

  /** The number up to which the backend is known to hold this server's writes. */
  holdsOwnUpTo({ name, ownReplica }: Partition): number {
    const taken = this.taken.get(name)
    return taken?.replica === ownReplica.replica ? taken.to : 0
  }

  /** Control messages are dropped. The backend's positions, read at each exchange, serve the same purpose. */
  sendControl(): void {}

  sendBulk(bytes: Uint8Array, span?: DeltaSpan): boolean {
    if (span === undefined) return true
    if (this.isOffering || this.offeredBytes >= MAX_OFFERED_BYTES) return false
    this.offers.push({ ...span, bytes })
    this.offeredBytes += bytes.length
    const partition = this.options.partitions.get(span.partition)
    if (span.replica === partition?.ownReplica.replica) this.rewriting.offered(span.partition, bytes.length)
    this.options.onWork()
    return true
  }

  /**
   * Offers the queued pieces, and then reads the backend's positions if a check is due. Local writes do not trigger
   * a check, so a backend that retains nothing is refilled only periodically.
   * @throws BackendCallError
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
      if (partition.name === '') {
        await this.readers.look(call, positions, nowMs)
        if (this.peer !== peer) return
      }
      this.compare(peer, partition, positions, hasGap)
      await this.read(call, peer, partition, positions)
      if (mayForget) await this.forget(call, partition, positions)
      if (!isCheckDue) continue
      const wrong = await this.rows.look(call, partition, positions)
      for (const row of wrong) await this.repair(call, peer, row)
    }
  }

  /** Reads the shared partition, which has the member cells. The replicator gets no digest, and so offers nothing. @throws BackendCallError */
  async readShared(call: Call): Promise<readonly CellPosition[]> {
    const { peer } = this
    const shared = this.options.partitions.get('')!
    const positions = await call(({ cells }) => cells.positions(shared.name))
    if (peer && this.peer === peer) await this.read(call, peer, shared, positions)
    return positions
  }

  /** Returns whether a piece was refused. */
  private async offer(call: Call, peer: Peer): Promise<boolean> {
    for (let queuedAtFirst = this.offers.length; this.offers.length > 0; ) {
      const pieces = this.offers.slice(0, MAX_PIECES_OFFERED)
      this.isOffering = true
      const isCompressing = this.options.compression && pieces.some(isWorthCompressing)
      const rows = (isCompressing ? await this.compressed(pieces) : pieces).map((piece) => ({
        ...piece,
        bytes: this.options.authenticator.authenticate(placeOf(piece), piece.bytes),
      }))
      const areTaken = await call(({ cells }) => cells.offer(rows))
      if (this.peer !== peer) return false
      this.isOffering = false
      this.offers.splice(0, pieces.length)
      for (const { bytes } of pieces) this.offeredBytes -= bytes.length
      if (!areTaken) {
        // The backend has lost pieces, so the queued ones would leave a gap too.
        this.dropOffers()
        return true
      }
      for (const { partition, replica, to } of pieces)
        if (replica === this.options.partitions.get(partition)?.ownReplica.replica)
          this.taken.set(partition, { replica, to })
      if (peer.blocked) this.options.replicator.drained(peer)
      queuedAtFirst -= pieces.length
      // A server that writes faster than the backend answers would otherwise never read. The queue that has built up during
      // the last look goes first, or it would grow with every look.
      if (queuedAtFirst <= 0 && this.isLookDue && this.offers.length > 0) {
        this.options.onWork()
        break
      }
    }
    return false
  }

  private compressed(pieces: readonly CellPiece[]): Promise<CellPiece[]> {
    const { compressor } = this.options.environment
    return Promise.all(
      pieces.map(async (piece) =>
        isWorthCompressing(piece) ? { ...piece, bytes: await compressPiece(compressor, piece.bytes) } : piece,
      ),
    )
  }

  /**
   * Passes the backend's positions to the replicator as a digest. While offers are pending the positions are stale,
   * so they are ignored unless a piece was refused.
   */
  private compare(
    peer: Peer,
    partition: Partition,
    positions: readonly CellPosition[],
    hasGap: boolean,
  ): void {
    const { replicator } = this.options
    if (peer.ready && peer.hosts(partition.name) && !hasGap && !this.isIdle) return
    const rows = positions.map(({ replica, to }) => ({ replica, sequence: to, horizon: to }))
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
    this.taken.set(partition.name, { replica, to: own?.to ?? 0 })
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
      // The merge is waiting for a definition or for journal space. The next exchange reads the piece again.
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
      const { partition, replica, from, to } = piece
      const stored = this.options.authenticator.verify(placeOf(piece), piece.bytes)
      if (!stored) {
        // Servers that hold these cells rewrite the row at their next check.
        logger.error({ backend: name, partition, replica, from, to }, 'a row of the backend was altered')
        continue
      }
      try {
        const bytes = isCompressed(stored) ? await decompressPiece(environment.compressor, stored) : stored
        if (this.peer !== peer) return
        bytesOfTurn += bytes.length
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

  /**
   * Removes released replicas, whose cells are included in a successor's. Every server reaches the same conclusion.
   */
  private async forget(call: Call, partition: Partition, positions: readonly CellPosition[]): Promise<void> {
    const released = positions.filter(({ replica }) => partition.folds.isReleased(replica))
    if (released.length === 0) return
    this.forgottenMs = this.options.environment.clock.monotonicMs()
    for (const { replica } of released) await call(({ cells }) => cells.forget(partition.name, replica))
  }

  /** Replaces all rows of the replica with this server's complete copy of its cells. */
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
