import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import {
  HAND_OVER_MS,
  LAST_KEEPER_MS,
  MEET_RECEIVERS_MS,
  SETTLE_BEFORE_LEAVING_MS,
} from '../../base/model/timings.js'
import type { Environment } from '../../base/ports/environment.js'
import type { ProbeEvents } from '../../base/ports/probe.js'
import { holdsWithin } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { SHARED_PARTITION } from '../../durable/commit/partitions.js'
import type { WriteGroup, WritePosition } from '../../durable/commit/write-group.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import { visitCounters, withOwnRights } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import { hasItems, isStorage, type Namespace } from '../../state/table/namespace.js'
import { keeperOf } from '../keepers/core/keeper-of.js'
import { KeeperWatch, type KeeperWatchPorts } from '../keepers/core/keeper-watch.js'
import type { WithdrawalCase } from './withdrawal.js'

export interface HandOverOptions extends KeeperWatchPorts {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly environment: Pick<Environment, 'clock' | 'probe' | 'scheduler'>
  readonly logger: Logger
  /** Lists this server's undecided withdrawals. */
  readonly openWithdrawals: () => readonly WithdrawalCase[]
  /** Linked replicas that may get rights in a partition, the best first. */
  readonly receivers: (partition: Partition) => readonly ReplicaId[]
  /** The other keepers that can be granted rights in a partition now, linked or not. They come before `receivers`. */
  readonly keepers: (partition: Partition) => readonly ReplicaId[]
  /** Whether a linked server has yet to announce its replica, and so may still become a receiver. */
  readonly areMoreExpected: () => boolean
  /** Whether the given write no longer needs this server in order to reach the given one. */
  readonly isHeld: (server: string, position: WritePosition) => boolean
  readonly groupOf: (partition: Partition) => WriteGroup
  /** Undefined if the server leaves the partitions for good. */
  readonly absence?: Absence
}

/** The terms on which a server that will return hands over its rights. */
export interface Absence {
  /** The part of its rights that it can do without. */
  readonly spare: (partition: Partition, entry: EntryRow) => Quantity
  /** Whether it is a keeper, and has just written that it takes no further rights. */
  readonly isAnnounced: boolean
  readonly isCancelled: () => boolean
  readonly onProgress?: ((progress: HandOverProgress) => void) | undefined
}

/** How far `MeshNode.handOver()` has come. */
export interface HandOverProgress {
  /** The storages that it has dealt with. */
  readonly done: number
  /** All storages on this server. */
  readonly total: number
}

/** What `MeshNode.handOver()` did, counted in entries. An entry is one kind of item in one storage. */
export interface HandOverResult {
  /** The entries of which a keeper got rights. */
  readonly handedOver: number
  /** The entries of which rights stay here, because the game has yet to save their deposit. */
  readonly keptForUndo: number
  /** The entries whose rights stay here, because no reachable keeper hosts their world. */
  readonly withoutKeeper: number
}

type Given = [server: string, position: WritePosition]

/** How long it waits for the journal or for a new pack of dormant storages, before it goes on to further ones. */
const PACKING_MS = 120_000
/** A stop makes no grants in this last part of its time, so that the earlier ones can still arrive. */
const DELIVERY_MS = 1_000
/** How long a keeper waits for the other keepers to learn that it is handing over. */
const ANNOUNCE_MS = 500
/** How long a stop waits for the first keeper to acknowledge a write. */
const FIRST_ANSWER_MS = 2_000
const LOOK_EVERY_MS = 10
/** Items in one turn of the event loop: a millisecond or two. */
const ITEMS_PER_TURN = 1_000

/**
 * Hands over a server's rights before it leaves for good, because they would otherwise be stranded. The server first
 * settles its debts, as far as peers can cover them in time, and then grants the rest to a server that stays.
 *
 * Before a mere absence, a server grants only to keepers, and keeps its debts and what its undo log may need.
 */
export class HandOver {
  /** Whether the last pass over the items found none with rights. */
  private hasNothing = false
  /** When the hand-over gives up. */
  private untilMs = 0
  private wasCancelled = false
  private readonly counts = { handedOver: 0, keptForUndo: 0, withoutKeeper: 0 }
  private readonly watch: KeeperWatch

  constructor(private readonly options: HandOverOptions) {
    this.watch = new KeeperWatch(options)
  }

  /**
   * Whether any linked server can receive rights. It waits briefly, because a short-lived server may be linked
   * before the peer's member cell has arrived.
   */
  async findsReceivers(): Promise<boolean> {
    await this.until(() => this.hasReceivers() || !this.options.areMoreExpected(), MEET_RECEIVERS_MS)
    return this.hasReceivers()
  }

  /** Waits for open withdrawals to settle, and logs those that do not. Settlement must still be running. */
  async settleDebts(): Promise<void> {
    const { logger, openWithdrawals } = this.options
    // Waiting is pointless for parked withdrawals, which need an operator, and without a peer to borrow from.
    const isDone = () => !this.hasReceivers() || openWithdrawals().every(({ state }) => state === 'parked')
    await this.until(isDone, SETTLE_BEFORE_LEAVING_MS)
    if (openWithdrawals().length === 0) return
    const withdrawals = openWithdrawals().map(({ amount, id, item, storage }) => {
      return { id, storage, item, amount: String(amount) }
    })
    logger.warn({ withdrawals }, 'this server leaves with open withdrawals; its next start will settle them')
  }

  /** Waits for a receiver that acknowledges writes, if there is any now. A split that is just beginning would soon leave none. */
  async outlastSplit(forMs: number): Promise<void> {
    if (this.candidates().every((all) => all.length > 0))
      await this.until(() => this.candidates().every((all) => this.able(all).length > 0), forMs)
  }

  /**
   * Grants all rights away, and must be called after the last withdrawal. It resolves when the receivers hold the
   * grants or the time is up, with true if this server has no rights left.
   * @param patienceMs the caller's own limit, if it has one
   */
  async giveRights(patienceMs = Number.POSITIVE_INFINITY): Promise<boolean> {
    const { environment, partitions } = this.options
    const latestMs = environment.clock.monotonicMs() + patienceMs
    await this.hearKeepers(HAND_OVER_MS, latestMs)
    this.untilMs = Math.min(latestMs, environment.clock.monotonicMs() + HAND_OVER_MS)
    const isGiven = await this.giveAll()
    environment.probe?.handOverEnded?.({
      partitions: [...partitions.values()]
        .filter((each) => this.able(this.options.receivers(each)).length > 0)
        .map(({ name }) => name),
      isGiven,
      isLate: environment.clock.monotonicMs() >= this.untilMs,
    })
    return isGiven
  }

  /** Returns whether it has finished. The awake storages go first, because players are most likely to want them. */
  async giveBeforeStop(): Promise<boolean> {
    const { environment, logger } = this.options
    this.untilMs = environment.clock.monotonicMs() + HAND_OVER_MS
    // Nothing cancels this wait, because the link to a keeper's former process may close just before the new one opens.
    if (!(await holdsWithin(environment, () => this.hasKeeper(), FIRST_ANSWER_MS, LOOK_EVERY_MS)))
      return false
    await Promise.all([this.spreadAnnouncement(), this.hearKeepers(0)])
    const given = await this.give(({ table }) => table.awakeNamespaces())
    await this.giveAll()
    await this.delivered(given)
    if (this.leftMs > DELIVERY_MS)
      return !this.wasCancelled && given.every((one) => this.options.isHeld(...one))
    logger.warn(
      { handedOver: this.counts.handedOver },
      'the time for handing over is up, so items may stay out of reach until this server returns. Run `silo-mesh hand-over` before a long downtime',
    )
    return false
  }

  /**
   * Goes over all storages without a deadline, and only once, since a running game keeps making new rights. Returns
   * undefined if it was cancelled, or if a receiver went away without its grants.
   */
  async giveWhileRunning(): Promise<HandOverResult | undefined> {
    const { absence, isHeld } = this.options
    this.untilMs = Number.POSITIVE_INFINITY
    await Promise.all([this.spreadAnnouncement(), this.hearKeepers(HAND_OVER_MS)])
    if (!this.hasKeeper()) return undefined
    const given = await this.give()
    await this.delivered(given)
    if (this.isCancelled() || !given.every((one) => isHeld(...one))) return undefined
    absence?.onProgress?.(this.progressAt())
    return this.counts
  }

  /** Whether a keeper that acknowledges writes can be given rights in the partition. */
  hasKeeper(partition = this.options.partitions.get(SHARED_PARTITION)!): boolean {
    return this.able(this.options.keepers(partition)).length > 0
  }

  /** Whether this server has rights in the partition that it could do without. */
  async hasSpareRights(partition: Partition): Promise<boolean> {
    const { absence, environment } = this.options
    let looks = 0
    for (const namespace of this.everything(partition))
      for (const entry of isStorage(namespace) ? namespace.entries.values() : []) {
        if ((absence?.spare(partition, entry) ?? partition.own.rights(entry)) > 0) return true
        if (++looks % ITEMS_PER_TURN === 0) await nextTurn(environment.scheduler)
      }
    return false
  }

  /** Waits until each partition has a receiver that can be trusted with rights, and briefly for the remaining keepers. */
  private async hearKeepers(forMs: number, latestMs = Number.POSITIVE_INFINITY): Promise<void> {
    const { clock } = this.options.environment
    const untilAll = (holds: (all: ReplicaId[]) => boolean, ms: number) =>
      this.until(() => this.candidates().every(holds), Math.min(ms, latestMs - clock.monotonicMs()))
    await untilAll((all) => all.length === 0 || this.able(all).length > 0, forMs)
    await untilAll((all) => this.able(all).length === all.length, LAST_KEEPER_MS)
  }

  /** For each partition, the servers that could be given its rights. */
  private candidates(): ReplicaId[][] {
    const { keepers, partitions, receivers } = this.options
    return [...partitions.values()].map((each) => [...keepers(each), ...receivers(each)])
  }

  /** Leaves out the keepers that have acknowledged no write since the hand-over began, or have ceased to. */
  private able(replicas: readonly ReplicaId[]): ReplicaId[] {
    const { watch } = this
    watch.look(this.options.environment.clock.monotonicMs())
    return replicas.filter((replica) => {
      const server = serverOfReplica(replica)
      return !watch.has(server) || watch.confirm(server) || watch.hasAnswered(server)
    })
  }

  /** Without this wait, the other keepers would pass the rights back, and two that stop together would swap theirs. */
  private async spreadAnnouncement(): Promise<void> {
    const { absence, isHeld, keepers, partitions } = this.options
    const shared = partitions.get(SHARED_PARTITION)!
    const position = absence?.isAnnounced && (await this.lastWriteIn(shared))
    if (!position) return
    await this.until(
      () => keepers(shared).every((keeper) => isHeld(serverOfReplica(keeper), position)),
      Math.min(ANNOUNCE_MS, this.leftMs),
    )
  }

  /** Waits for the acknowledgements, except those of a receiver that is leaving too. Returns false on timeout. */
  private delivered(given: readonly Given[]): Promise<boolean> {
    const isDone = ([server, position]: Given) =>
      this.options.isHeld(server, position) || this.isGone(server, position)
    return this.until(() => given.every(isDone), this.leftMs)
  }

  private async giveAll(): Promise<boolean> {
    const { isHeld, logger } = this.options
    // Repeat, because rights that this server requested earlier may still arrive.
    for (let given = await this.give(); given.length > 0; given = await this.give()) {
      const isInTime = await this.delivered(given)
      const servers = given.filter((one) => !isHeld(...one)).map(([server]) => server)
      if (servers.length > 0)
        logger.warn(
          { servers },
          'these servers have not acknowledged the rights that were handed over to them',
        )
      if (isInTime) continue
      // Rights that arrived during the wait go out with the final writes, unacknowledged.
      await this.give()
      return false
    }
    return this.hasNothing
  }

  private hasReceivers(): boolean {
    const { partitions, receivers } = this.options
    return [...partitions.values()].some((partition) => receivers(partition).length > 0)
  }

  private isGone(server: string, position: WritePosition): boolean {
    const { keepers, partitions, receivers } = this.options
    const partition = partitions.get(position.partition)
    const replicas = partition ? this.able([...keepers(partition), ...receivers(partition)]) : []
    return !replicas.some((replica) => serverOfReplica(replica) === server)
  }

  /** Grants away the local rights that a scan finds, and returns each receiver with the write that it must acknowledge. */
  private async give(scan = (partition: Partition) => this.everything(partition)): Promise<Given[]> {
    const given: Given[] = []
    this.hasNothing = true
    for (const partition of this.options.partitions.values()) {
      const servers = await this.grantAll(partition, scan(partition))
      if (servers.size === 0) continue
      const position = await this.lastWriteIn(partition)
      if (position) for (const server of servers) given.push([server, position])
    }
    return given
  }

  /** The wait is bounded so that a stalled disk cannot keep the process alive. */
  private async lastWriteIn(partition: Partition): Promise<WritePosition | undefined> {
    const { numbered } = this.options.groupOf(partition)
    let position: WritePosition | undefined
    numbered.waitOut().then(
      (found) => {
        position = found
      },
      () => undefined,
    )
    await this.until(() => position !== undefined, this.leftMs)
    return position
  }

  private everything(partition: Partition): Iterable<Namespace> {
    return visitCounters(partition, withOwnRights(partition), () => {
      this.hasNothing = false
    })
  }

  /** Returns the servers that got something. */
  private async grantAll(partition: Partition, namespaces: Iterable<Namespace>): Promise<Set<string>> {
    const { absence, environment } = this.options
    const servers = new Set<string>()
    if (absence && !this.mayGoOn(partition)) return servers
    // Items in transit must stay with a host of their target's world, for as long as that host is a member.
    const isGiven = absence ? isStorage : hasItems
    let receiverFor = this.chooseReceivers(partition)
    let left = ITEMS_PER_TURN
    for (const namespace of namespaces) {
      for (const entry of isGiven(namespace) ? namespace.entries.values() : []) {
        const amount = this.amountToGive(partition, entry)
        const receiver = amount > 0 && receiverFor(namespace)
        if (amount > 0) this.hasNothing = false
        if (receiver) {
          grantUnasked(partition, { entry, receiver, amount }, environment.probe, absence && 'absence')
          servers.add(serverOfReplica(receiver))
          this.counts.handedOver += 1
        } else if (amount > 0) this.counts.withoutKeeper += 1
        if (--left > 0) continue
        left = ITEMS_PER_TURN
        absence?.onProgress?.(this.progressAt(partition, namespace.ordinal))
        if (!(await this.pauseIn(partition))) {
          this.hasNothing = false
          return servers
        }
        receiverFor = this.chooseReceivers(partition)
      }
    }
    return servers
  }

  private amountToGive(partition: Partition, entry: EntryRow): Quantity {
    const rights = partition.own.rights(entry)
    const amount = this.options.absence?.spare(partition, entry) ?? rights
    if (amount < rights) this.counts.keptForUndo += 1
    return amount
  }

  /** A storage goes to its keeper if it has one. The choice holds for one turn of the event loop. */
  private chooseReceivers(partition: Partition): (namespace: Namespace) => ReplicaId | undefined {
    const keepers = this.able(this.options.keepers(partition))
    const other = this.able(this.options.receivers(partition)).find((replica) =>
      partition.own.canGrant(replica),
    )
    return (namespace) => (isStorage(namespace) && keeperOf(namespace.name, keepers)) || other
  }

  /** Without a partition, the progress at the end. */
  private progressAt(current?: Partition, ordinal = 0): HandOverProgress {
    let done: number | undefined
    let total = 0
    for (const partition of this.options.partitions.values()) {
      if (partition === current) done = total + ordinal
      total += partition.table.storages.count
    }
    return { done: done ?? total, total }
  }

  /**
   * Lets the event loop turn, and returns whether there is time left. A million dormant storages take minutes, so their
   * time does not count for a server that leaves. The grants must then reach the journal, and the storages a pack, while
   * the scan goes on.
   */
  private async pauseIn(partition: Partition): Promise<boolean> {
    const { absence, environment, groupOf } = this.options
    const { own, sleepers } = partition
    await nextTurn(environment.scheduler)
    if (!absence && sleepers.cells.isEmpty) return this.leftMs > 0
    if (!own.isEmpty) groupOf(partition)
    const waitMs = absence ? this.leftMs - DELIVERY_MS : PACKING_MS
    const hasRoom = await this.until(() => own.closedCount === 0 && !sleepers.isCrowded, waitMs)
    if (absence) return this.mayGoOn(partition)
    this.untilMs = environment.clock.monotonicMs() + HAND_OVER_MS
    return hasRoom
  }

  /** Whether a server that stays a member may make further grants. A world that is being dropped has its own hand-over. */
  private mayGoOn(partition: Partition): boolean {
    return !this.isCancelled() && this.leftMs > DELIVERY_MS && partition.takes === 'everything'
  }

  /** A cancellation is final even if its cause passes, because the scan has skipped storages by then. */
  private isCancelled(): boolean {
    this.wasCancelled ||= this.options.absence?.isCancelled() === true
    return this.wasCancelled
  }

  private get leftMs(): number {
    return this.untilMs - this.options.environment.clock.monotonicMs()
  }

  /** Polls `isDone`, and returns false on timeout or cancellation. */
  private async until(isDone: () => boolean, forMs: number): Promise<boolean> {
    const { clock, scheduler } = this.options.environment
    const untilMs = clock.monotonicMs() + forMs
    while (!isDone()) {
      if (clock.monotonicMs() >= untilMs || this.isCancelled()) return false
      await new Promise<void>((resolve) => scheduler.after(LOOK_EVERY_MS, resolve))
    }
    return true
  }
}

/** Grants rights for which the receiver has not asked, and tells the probe so. */
export function grantUnasked(
  { name, own, ownReplica, table }: Partition,
  { amount, entry, receiver }: { entry: EntryRow; receiver: ReplicaId; amount: Quantity },
  probe: Environment['probe'],
  cause: ProbeEvents['rightsHandedOver']['cause'],
): void {
  own.grant(entry, receiver, amount)
  probe?.rightsHandedOver?.({
    cause,
    partition: name,
    storage: table.namespaceOf(entry).name,
    item: table.keyOf(entry),
    donor: ownReplica.replica,
    receiver,
    total: own.grantedTotal(entry, receiver),
  })
}
