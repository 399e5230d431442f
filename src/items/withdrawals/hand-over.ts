import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { WriteGroup, WritePosition } from '../../durable/commit/write-group.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Wanted } from '../../state/partition/dormant/dormant-cells.js'
import { visitCounters } from '../../state/partition/dormant/scans.js'
import type { Partition } from '../../state/partition/partition.js'
import { hasItems } from '../../state/table/namespace.js'
import type { WithdrawalCase } from './withdrawal.js'

export interface HandOverOptions {
  readonly partitions: ReadonlyMap<string, Partition>
  readonly environment: Pick<Environment, 'clock' | 'probe' | 'scheduler'>
  readonly logger: Logger
  /** Lists this server's undecided withdrawals. */
  readonly openWithdrawals: () => readonly WithdrawalCase[]
  /** Linked replicas that may get rights in a partition, the best first. */
  readonly receivers: (partition: Partition) => readonly ReplicaId[]
  /** Whether a linked server has yet to announce its replica, and so may still become a receiver. */
  readonly areMoreExpected: () => boolean
  /** Whether the given server's journal holds the given write of this server. */
  readonly isHeld: (server: string, position: WritePosition) => boolean
  readonly groupOf: (partition: Partition) => WriteGroup
}

/** How long a server that leaves waits for its debts to be covered. */
export const SETTLE_BEFORE_LEAVING_MS = 2_000
/** How long a leaving server waits for a newly linked peer to announce its replica. */
const MEET_MS = 2_000
/** How long a leaving server waits for the receivers to acknowledge its grants. */
const HAND_OVER_MS = 5_000
/** How long it waits for the journal or for a new pack of dormant storages, before it goes on to further ones. */
const PACKING_MS = 120_000
const LOOK_EVERY_MS = 10
/** Items in one turn of the event loop: a millisecond or two. */
const ITEMS_PER_TURN = 1_000

/**
 * Hands over a server's rights before it leaves for good, because they would otherwise be stranded. The server first
 * settles its debts, as far as peers can cover them in time, and then grants the rest to a server that stays.
 */
export class HandOver {
  /** Whether the last pass over the items found none with rights. */
  private hasNothing = false
  /** When `giveRights` gives up. */
  private untilMs = 0

  constructor(private readonly options: HandOverOptions) {}

  /**
   * Whether any linked server can receive rights. It waits briefly, because a short-lived server may be linked
   * before the peer's member cell has arrived.
   */
  async findsReceivers(): Promise<boolean> {
    await this.until(() => this.hasReceivers() || !this.options.areMoreExpected(), MEET_MS)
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

  /**
   * Grants all rights away, and must be called after the last withdrawal. It resolves when the receivers hold the
   * grants or the time is up, with true if this server has no rights left.
   */
  async giveRights(): Promise<boolean> {
    const { environment, partitions, receivers } = this.options
    this.untilMs = environment.clock.monotonicMs() + HAND_OVER_MS
    const isGiven = await this.giveAll()
    environment.probe?.handOverEnded?.({
      partitions: [...partitions.values()]
        .filter((each) => receivers(each).length > 0)
        .map(({ name }) => name),
      isGiven,
      isLate: environment.clock.monotonicMs() >= this.untilMs,
    })
    return isGiven
  }

  private async giveAll(): Promise<boolean> {
    const { environment, isHeld, logger } = this.options
    // Repeat, because rights that this server requested earlier may still arrive.
    for (let given = await this.give(); given.length > 0; given = await this.give()) {
      // A receiver that is leaving too will never acknowledge.
      const isDone = () =>
        given.every(([server, position]) => isHeld(server, position) || this.isGone(server))
      const isInTime = await this.until(isDone, this.untilMs - environment.clock.monotonicMs())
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

  private isGone(server: string): boolean {
    const { partitions, receivers } = this.options
    const replicas = [...partitions.values()].flatMap((partition) => receivers(partition))
    return !replicas.some((replica) => serverOfReplica(replica) === server)
  }

  /** Grants away all local rights, and returns each receiver with the write that it must acknowledge. */
  private async give(): Promise<[server: string, position: WritePosition][]> {
    const { environment, groupOf, partitions } = this.options
    const given: [server: string, position: WritePosition][] = []
    this.hasNothing = true
    for (const partition of partitions.values()) {
      const servers = await this.grantAll(partition)
      if (servers.size === 0) continue
      const { numbered } = groupOf(partition)
      let position: WritePosition | undefined
      numbered.wait().then(
        (found) => {
          position = found
        },
        () => undefined,
      )
      // The wait is bounded so that a stalled disk cannot keep the process alive.
      await this.until(() => position !== undefined, this.untilMs - environment.clock.monotonicMs())
      if (position) for (const server of servers) given.push([server, position])
    }
    return given
  }

  /** Returns the servers that got something. */
  private async grantAll(partition: Partition): Promise<Set<string>> {
    const { receivers } = this.options
    const servers = new Set<string>()
    const self = partition.ownReplica
    const { folds } = partition
    const wanted: Wanted = {
      writer: (state) => state === self,
      receiver: (replica) => replica === self.replica || folds.isSuccessor(self.replica, replica),
    }
    let left = ITEMS_PER_TURN
    const onDamaged = () => {
      this.hasNothing = false
    }
    for (const namespace of visitCounters(partition, wanted, onDamaged)) {
      for (const entry of hasItems(namespace) ? namespace.entries.values() : []) {
        const rights = partition.own.rights(entry)
        const receiver = rights > 0 && receivers(partition).find((replica) => partition.own.canGrant(replica))
        if (rights > 0) this.hasNothing = false
        if (receiver) {
          this.grant(partition, entry, receiver, rights)
          servers.add(serverOfReplica(receiver))
        }
        if (--left > 0) continue
        left = ITEMS_PER_TURN
        if (await this.pauseIn(partition)) continue
        this.hasNothing = false
        return servers
      }
    }
    return servers
  }

  /**
   * Lets the event loop turn, and returns whether there is time left. A million dormant storages take minutes, so their
   * time does not count. The grants must then reach the journal, and the storages a pack, while the scan goes on.
   */
  private async pauseIn(partition: Partition): Promise<boolean> {
    const { environment, groupOf } = this.options
    const { own, sleepers } = partition
    await nextTurn(environment.scheduler)
    if (sleepers.cells.isEmpty) return environment.clock.monotonicMs() < this.untilMs
    if (!own.isEmpty) groupOf(partition)
    const hasRoom = await this.until(() => own.sealedCount === 0 && !sleepers.isCrowded, PACKING_MS)
    this.untilMs = environment.clock.monotonicMs() + HAND_OVER_MS
    return hasRoom
  }

  grant(partition: Partition, entry: EntryRow, receiver: ReplicaId, amount: Quantity): void {
    const { own, ownReplica, table } = partition
    own.grant(entry, receiver, amount)
    this.options.environment.probe?.rightsHandedOver?.({
      partition: partition.name,
      storage: table.namespaceOf(entry).name,
      item: table.keyOf(entry),
      donor: ownReplica.replica,
      receiver,
      total: own.grantedTotal(entry, receiver),
    })
  }

  /** Polls `isDone`, and returns false on timeout. */
  private async until(isDone: () => boolean, forMs: number): Promise<boolean> {
    const { clock, scheduler } = this.options.environment
    const untilMs = clock.monotonicMs() + forMs
    while (!isDone()) {
      if (clock.monotonicMs() >= untilMs) return false
      await new Promise<void>((resolve) => scheduler.after(LOOK_EVERY_MS, resolve))
    }
    return true
  }
}
