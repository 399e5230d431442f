import type { ReplicaId } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import { placeText, type StoragePlace } from '../../base/model/storage-place.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { lastSegment } from '../../consensus/registry/keys.js'
import type { Registry } from '../../consensus/registry/registry.js'
import type { Transfer } from '../../consensus/registry/transfer.js'
import type { EncodedDelta } from '../../durable/commit/committer.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { transitName, transitOf } from '../../state/table/namespace.js'
import { Room } from '../storage/room.js'
import { transferMachine } from '../withdrawals/rationer.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import { AbandonedTransfers } from './abandoned-transfers.js'
import { type Arrival, Arrivals } from './core/arrivals.js'
import type { Move, MoverPorts, Route } from './core/transfer-run.js'
import type { Crossings } from './crossings.js'
import { Movers } from './movers.js'
import { Routes } from './routes.js'

/** Why a transfer that this server owns moves nothing. */
export type PauseReason =
  /** `enabled: false`. */
  | 'disabled'
  /** `runTransfers: false`: the application moves its items, or nobody does. */
  | 'left-to-application'
  /** Both anchors open the same storage. */
  | 'same-storage'
  /** An anchor is gone, or a later version of this program has written it. */
  | 'no-anchor'
  /** This server does not host the source's world, or cannot reach any server that hosts the target's world. */
  | 'no-host'

/** A transfer that this server owns and runs. */
export interface TransferProgress {
  /** Id of the transfer. */
  readonly transferId: string
  /**
   * - 'moving'
   * - 'idle': nothing to move
   * - 'waiting-for-rights': the items are there, but other servers hold the rights
   * - 'target-full': the items are there, but the target's capacity has no space for them
   * - 'circling': other transfers bring its items back, so it moves them up to a minute apart
   * - otherwise why it is paused
   */
  readonly state: 'moving' | 'idle' | 'waiting-for-rights' | 'target-full' | 'circling' | PauseReason
  /** Items moved since this server took the transfer over. */
  readonly moved: bigint
  /** Kinds of items that are visible in the source and wait for rights; counted up to 1,024. */
  readonly waiting: number
}

export interface TransferRunnerOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly shared: Partition
  readonly environment: Pick<Environment, 'clock' | 'scheduler' | 'probe'>
  readonly logger: Logger
  readonly registry: Registry
  readonly crossings: Crossings
  /** If false, the application runs the transfers itself (`node.transfers.owned()`). */
  readonly run: boolean
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  /** Whether the node currently accepts writes. */
  readonly canWrite: () => boolean
  /**
   * Whether items in transit may be sent and received. This must wait until peers have returned any writes that this
   * server lost, because it may already have delivered the same items.
   */
  readonly canHandOver: () => boolean
  /** Another server that hosts the world and can be reached. */
  readonly receiver: (world: string) => ReplicaId | undefined
  /** Own writes have moved items, out of this partition or into it. */
  readonly moved: (partition: Partition, move: Move) => void
  /** An own write has changed an entry. The owner flushes it and notifies followers. */
  readonly changed: (partition: Partition, entry: EntryRow) => void
}

interface Owned {
  readonly transfer: Transfer
  readonly state: PauseReason | undefined
  readonly route: Route | undefined
  /** The items moved before the transfer was last paused or rerouted. */
  readonly movedBefore: bigint
}

/** The retry interval while the node refuses writes, because of a full disk or overload. */
const PAUSE_MS = 1_000
/** How often closed routes are re-evaluated, because servers start and stop hosting worlds. */
const REOPEN_MS = 1_000

/**
 * Drives the movers with time, the transfers that this server owns and the changes to their sources. It also
 * delivers the items that other servers have sent to worlds hosted here.
 */
export class TransferRunner {
  private readonly movers: Movers
  private readonly routes: Routes
  private readonly arrivals: Arrivals
  private readonly abandoned: AbandonedTransfers
  /** The transfers that this server runs. Each is removed when it is deleted, or another server takes it over. */
  private readonly owned = new Map<string, Owned>()
  /** The owned transfers by anchor. They are removed with those of `owned`. */
  private readonly atAnchor = new Map<string, Set<string>>()
  /** The owned transfers whose route depends on which servers host which worlds. They are removed with those of `owned`. */
  private readonly acrossWorlds = new Set<string>()
  private reopenUs = 0
  private timer: Timer | undefined
  private timerUs = Number.POSITIVE_INFINITY
  private soon = false
  private stopped = false
  /** Items moved by this server since it started. */
  moved = 0n

  constructor(private readonly options: TransferRunnerOptions) {
    const { crossings, registry, shared } = options
    const receiver = (world: string) => (options.canHandOver() ? options.receiver(world) : undefined)
    this.routes = new Routes({
      ...options,
      receiver,
      roomIn: (partition, place) => this.roomIn(partition, place),
    })
    this.movers = new Movers((partition) => this.portsOf(partition))
    this.abandoned = new AbandonedTransfers(registry.parts.store, this.routes, options.logger)
    this.arrivals = new Arrivals({
      partition: shared,
      hosts: (world) => this.routes.partitionOf({ world }) !== undefined,
      receiver,
      fits: ({ amount, item, target }) => {
        const room = this.roomIn(this.routes.partitionOf(target)!, target)
        return Number(room.fits(registry.names.confirmed.current(item), BigInt(amount)))
      },
      deliver: (arrival) => this.receive(arrival, arrival.target),
      isAbandoned: (arrival) => this.abandoned.has(arrival),
      sendBack: (arrival) => this.sendBack(arrival),
      passOn: (arrival, next) => crossings.passOn(arrival, next),
    })
    registry.ownership.on('acquired', ({ transfer }) => this.take(transfer))
    registry.ownership.on('updated', ({ transfer }) => this.take(transfer))
    registry.ownership.on('lost', ({ transferId }) => this.lose(transferId))
    registry.feed.listen(({ type, previous, current }) => {
      if (type === 'anchor') this.anchorChanged(lastSegment((current ?? previous)!.key))
    })
  }

  /**
   * Must be called once this server's replica identity is settled. Items in transit may already be waiting for it.
   */
  start(): void {
    this.schedule()
  }

  /** The items in transit that are on their way back to a storage, or whose transfer from it is gone in this server's copy. */
  returningTo(place: StoragePlace): Map<string, bigint> {
    const { registry, shared } = this.options
    const amounts = new Map<string, bigint>()
    for (const { entries, name, totalKinds } of shared.table.inTransit) {
      if (totalKinds === 0) continue
      const { isReturning, origin, target } = transitOf(name)!
      const home = isReturning ? target : origin?.source
      if (home === undefined || placeText(home) !== placeText(place)) continue
      if (origin && this.routes.stillLeads({ origin, target })) continue
      for (const entry of entries.values()) {
        const item = registry.names.current(shared.table.keyOf(entry))
        const amount = BigInt(shared.table.total(entry))
        if (amount > 0n) amounts.set(item, (amounts.get(item) ?? 0n) + amount)
      }
    }
    return amounts
  }

  stop(): void {
    this.stopped = true
    this.timer?.cancel()
  }

  /** How many transfers this server owns. */
  get count(): number {
    return this.owned.size
  }

  progress(): TransferProgress[] {
    return [...this.owned.keys()].map((transferId) => this.progressOf(transferId)!)
  }

  /** Undefined when this server does not own it. */
  progressOf(transferId: string): TransferProgress | undefined {
    const owned = this.owned.get(transferId)
    if (!owned) return undefined
    const run = this.movers.progress(transferId)
    if (run) return jsonSafe({ transferId, ...run })
    return jsonSafe({ transferId, state: owned.state!, moved: owned.movedBefore, waiting: 0 })
  }

  /** A merge has changed an entry. */
  changed(partition: Partition, entry: EntryRow): void {
    const isArrival = partition === this.options.shared && this.arrivals.changed(entry)
    const mover = this.movers.moverOf(partition)
    mover?.changed(entry)
    if (mover || isArrival) this.schedule()
  }

  /** Own writes have become durable. */
  committed(partition: Partition, deltas: readonly EncodedDelta[]): void {
    const mover = this.movers.moverOf(partition)
    let isArrival = false
    for (const { delta } of deltas) {
      for (const { kind, namespace, key } of delta.cells) {
        if (kind !== CellKind.counter) continue
        mover?.changedAt(namespace, key)
        // A rename moves items in transit to another entry by a write of this server, which no merge announces.
        if (this.arrivals.changedAt(namespace, key)) isArrival = true
      }
    }
    if (mover || isArrival) this.schedule()
  }

  private roomIn(partition: Partition, place: StoragePlace): Room {
    const { registry, withdrawals } = this.options
    const { entries } = withdrawals(partition)
    return new Room(registry.storages.capacityOf(place), { partition, entries }, place.storage)
  }

  private portsOf(partition: Partition): MoverPorts {
    const { changed, registry, withdrawals } = this.options
    return {
      partition,
      available: (entry) => withdrawals(partition).escrow.available(entry),
      wanted: (entry, amount) => withdrawals(partition).wanted(entry, amount),
      rationerOf: (transferId) => withdrawals(partition).rationerFor(transferMachine('anchors', transferId)),
      leads: (item, from, to) => registry.cycles.leads(item, from, to),
      moved: (move, from, to) => {
        this.moved += BigInt(move.amount)
        // Circling items do not count as demand, because a transfer elsewhere may need the rights to lead them out.
        if (!move.circles) withdrawals(partition).escrow.took(from, move.amount)
        this.report(partition, move)
        if (to === undefined) return
        if (!move.circles) withdrawals(partition).produced(to, move.amount)
        changed(partition, from)
        changed(partition, to)
      },
    }
  }

  /** Delivers items in transit to a storage that is hosted here. */
  private receive({ amount, entry, item }: Arrival, { storage, world }: StoragePlace): void {
    const { crossings, shared } = this.options
    const target = this.routes.partitionOf({ world })!
    crossings.move(shared, entry, amount, target, storage)
    const places = { source: '', target: storage, targetWorld: world }
    this.report(target, { transferId: '', ...places, item, amount, circles: false, half: 'put' })
  }

  /** Items for a world that is hosted elsewhere get a transit entry of their own, and then travel like any others. */
  private sendBack(arrival: Arrival): void {
    const { crossings, shared } = this.options
    const { source } = arrival.origin!
    if (this.routes.partitionOf(source)) this.receive(arrival, source)
    else if (source.world !== undefined) {
      const name = transitName({ target: { ...source, world: source.world }, isReturning: true })
      this.arrivals.changed(crossings.move(shared, arrival.entry, arrival.amount, shared, name))
    }
  }

  private report(partition: Partition, move: Move): void {
    this.options.environment.probe?.itemsMoved?.(move)
    this.options.moved(partition, move)
  }

  private take(transfer: Transfer): void {
    const { id, from, to } = transfer
    const before = this.owned.get(id)
    const movedBefore = this.movers.progress(id)?.moved ?? before?.movedBefore ?? 0n
    const found = this.routeOf(transfer)
    const paused = typeof found === 'string'
    this.owned.set(id, {
      transfer,
      state: paused ? found : undefined,
      route: paused ? undefined : found.route,
      movedBefore,
    })
    if (found === 'no-host' || (!paused && found.route.isOpen)) this.acrossWorlds.add(id)
    else this.acrossWorlds.delete(id)
    for (const anchor of [from, to]) {
      const transfers = this.atAnchor.get(anchor) ?? new Set()
      this.atAnchor.set(anchor, transfers.add(id))
    }
    if (paused) this.movers.stop(id)
    else this.movers.run(id, found.source, found.route, this.nowUs(), movedBefore)
    this.schedule()
  }

  private lose(id: string): void {
    const owned = this.owned.get(id)
    if (!owned) return
    this.owned.delete(id)
    this.acrossWorlds.delete(id)
    this.movers.stop(id)
    for (const anchor of [owned.transfer.from, owned.transfer.to]) {
      const transfers = this.atAnchor.get(anchor)
      transfers?.delete(id)
      if (transfers?.size === 0) this.atAnchor.delete(anchor)
    }
  }

  /** Reroutes the transfers at an anchor, which may now open a different storage. */
  private anchorChanged(anchor: string): void {
    for (const id of this.atAnchor.get(anchor) ?? []) this.take(this.owned.get(id)!.transfer)
  }

  private routeOf(transfer: Transfer) {
    if (!this.options.run) return 'left-to-application'
    return transfer.enabled ? this.routes.of(transfer) : 'disabled'
  }

  /** Reroutes the transfers whose route is closed, in case the hosting of worlds has changed. */
  private reopen(nowUs: number): void {
    if (nowUs < this.reopenUs) return
    this.reopenUs = nowUs + REOPEN_MS * 1_000
    for (const id of [...this.acrossWorlds]) {
      const { route, transfer } = this.owned.get(id)!
      if (route?.isOpen?.() !== true) this.take(transfer)
    }
  }

  private step(): void {
    if (this.stopped) return
    const { canHandOver, canWrite, registry } = this.options
    const nowUs = this.nowUs()
    if (!canWrite()) {
      this.wake(nowUs + PAUSE_MS * 1_000)
      return
    }
    // This call checks the leases, so a process that was paused drops the transfers it has lost before it moves
    // anything.
    registry.ownership.owned()
    this.reopen(nowUs)
    this.movers.step(nowUs)
    if (canHandOver()) this.arrivals.step(nowUs)
    this.abandoned.verify()
    this.schedule()
  }

  private schedule(): void {
    const nowUs = this.nowUs()
    const movesUs = this.movers.nextUs()
    if (movesUs !== undefined) this.wake(movesUs)
    const { nextUs } = this.arrivals
    if (nextUs !== undefined) this.wake(this.options.canHandOver() ? nextUs : nowUs + PAUSE_MS * 1_000)
    if (this.acrossWorlds.size > 0) this.wake(Math.max(nowUs + 1, this.reopenUs))
  }

  private wake(atUs: number): void {
    if (this.stopped || this.soon) return
    const { scheduler } = this.options.environment
    const nowUs = this.nowUs()
    if (atUs <= nowUs) {
      this.soon = true
      scheduler.soon(() => {
        this.soon = false
        this.step()
      })
      return
    }
    if (this.timer && this.timerUs <= atUs) return
    this.timer?.cancel()
    this.timerUs = atUs
    this.timer = scheduler.after((atUs - nowUs) / 1_000, () => {
      this.timer = undefined
      this.step()
    })
  }

  private nowUs(): number {
    return Math.floor(this.options.environment.clock.monotonicMs() * 1_000)
  }
}
