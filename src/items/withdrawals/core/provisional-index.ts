import { FrameError } from '../../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { CellKind } from '../../../state/model/cell.js'
import { addQuantities } from '../../../state/model/quantity.js'
import type { Quantity } from '../../../state/model/rights.js'
import { type EntryRow, NO_CELL } from '../../../state/model/rows.js'
import { despiteDamage } from '../../../state/packed/damage.js'
import type { OwnWrite } from '../../../state/partition/own-writes.js'
import type { Partition } from '../../../state/partition/partition.js'
import {
  isUndecided,
  isUnfinished,
  PROVISIONAL_KEPT_MS,
  type ProvisionalWithdrawal,
  provisionalToValue,
  readProvisional,
} from '../../../state/partition/provisional.js'

/** The most cells renewed per call. */
const RENEWALS_AT_ONCE = 64

interface Known {
  withdrawal: ProvisionalWithdrawal
  expiresAtMs: number
}

/** The undecided withdrawals of one item. */
interface Undecided {
  readonly byId: Map<string, ProvisionalWithdrawal>
  /** The sum of their amounts by maker. */
  readonly sums: Map<ReplicaId, Quantity>
}

/**
 * Indexes a partition's provisional withdrawals by item, built from their cells. It holds the undecided withdrawals
 * of all servers. For this server, in any incarnation, it also holds those that the application has not
 * acknowledged.
 */
export class ProvisionalIndex {
  /** A withdrawal is removed when it is settled. There is no bound, because each is a promise to a player. */
  private readonly byItem = new Map<EntryRow, Undecided>()
  /** The item of each withdrawal in `byItem`, by id, and removed with it. */
  private readonly itemOf = new Map<string, EntryRow>()
  /** This server's withdrawals, each removed when it is settled and the application has acknowledged that. */
  private readonly own = new Map<string, Known>()

  constructor(private readonly partition: Partition) {
    for (const namespace of partition.table.awakeNamespaces()) {
      if (namespace.kind !== CellKind.provisional) continue
      for (const entry of namespace.entries.values()) this.read(entry)
    }
  }

  /** Undecided withdrawals of an item by anyone. */
  undecided(item: EntryRow): ProvisionalWithdrawal[] {
    return [...(this.byItem.get(item)?.byId.values() ?? [])].map((withdrawal) =>
      this.asHeld(item, withdrawal),
    )
  }

  /**
   * Returns the sums of an item's undecided withdrawals, by the replica that holds them now. Settlement looks at an item
   * on every withdrawal and tick, and must not get slower while withdrawals pile up, or it would starve the very
   * messages that bring their rights.
   */
  undecidedSums(item: EntryRow): ReadonlyMap<ReplicaId, Quantity> {
    const { folds } = this.partition
    const held = new Map<ReplicaId, Quantity>()
    for (const [maker, sum] of this.byItem.get(item)?.sums ?? [])
      addTo(held, folds.isEmpty ? maker : folds.debtorOf(item, maker), sum)
    return held
  }

  /** A cheap test for undecided withdrawals, called on every change of the item. */
  hasUndecided(item: EntryRow): boolean {
    return this.byItem.has(item)
  }

  /** Iterates over this server's withdrawals that are undecided or not yet acknowledged. */
  *unfinished(): IterableIterator<ProvisionalWithdrawal> {
    for (const { withdrawal } of this.own.values()) yield withdrawal
  }

  /** Finds an unfinished withdrawal of this server. Returns undefined if another server has reclaimed it. */
  find(id: string): ProvisionalWithdrawal | undefined {
    const withdrawal = this.own.get(id)?.withdrawal
    const held = withdrawal && this.asHeld(this.itemEntry(withdrawal), withdrawal)
    return held && this.isOwn(held) ? held : undefined
  }

  /** Attributes a folded replica's withdrawal to its successor, which has inherited the debt. */
  private asHeld(item: EntryRow, withdrawal: ProvisionalWithdrawal): ProvisionalWithdrawal {
    const { folds } = this.partition
    if (folds.isEmpty) return withdrawal
    const replica = folds.debtorOf(item, withdrawal.replica)
    return replica === withdrawal.replica ? withdrawal : { ...withdrawal, replica }
  }

  /** Reads any server's withdrawal from its cells, or returns undefined for an unknown id. @throws FrameError */
  lookup(storage: string, id: string): ProvisionalWithdrawal | undefined {
    const { table } = this.partition
    const entry = table.findNamespace(CellKind.provisional, storage)?.entries.get(id)
    return entry === undefined ? undefined : readProvisional(this.partition, entry)?.withdrawal
  }

  itemEntry({ storage, item }: { storage: string; item: string }): EntryRow {
    return this.partition.table.entry(this.partition.table.namespace(CellKind.counter, storage), item)
  }

  /** Items with undecided withdrawals. */
  items(): IterableIterator<EntryRow> {
    return this.byItem.keys()
  }

  /** Re-indexes a provisional entry after a change. Returns undefined if the entry holds no readable withdrawal. */
  read(entry: EntryRow): { item: EntryRow; withdrawal: ProvisionalWithdrawal } | undefined {
    try {
      const found = readProvisional(this.partition, entry)
      if (!found) {
        this.forgetDropped(this.partition.table.keyOf(entry))
        return undefined
      }
      const { withdrawal, expiresAtMs } = found
      const item = despiteDamage(() => this.itemEntry(withdrawal))
      if (item === undefined) return undefined
      this.keep(item, withdrawal, expiresAtMs)
      return { item, withdrawal }
    } catch (error) {
      // A later version wrote this cell. Ignoring it leaves the debt unexplained, so nobody is compensated for it.
      if (error instanceof FrameError) return undefined
      throw error
    }
  }

  /** Returns the write that creates or updates a withdrawal of this server, and updates the index immediately. */
  write(withdrawal: ProvisionalWithdrawal, nowMs: number): OwnWrite {
    const { table } = this.partition
    const entry = table.entry(table.namespace(CellKind.provisional, withdrawal.storage), withdrawal.id)
    // The expiry time must never move backwards; see Partition.removeExpired.
    const expiresAtMs = Math.max(nowMs + PROVISIONAL_KEPT_MS, this.own.get(withdrawal.id)?.expiresAtMs ?? 0)
    this.keep(this.itemEntry(withdrawal), withdrawal, expiresAtMs)
    return { entry, object: provisionalToValue(withdrawal, expiresAtMs, this.self) }
  }

  /** Returns writes that extend the life of unfinished local withdrawals whose cells would otherwise expire. */
  renewals(nowMs: number): OwnWrite[] {
    const writes: OwnWrite[] = []
    for (const { withdrawal, expiresAtMs } of this.own.values()) {
      if (writes.length >= RENEWALS_AT_ONCE) break
      if (expiresAtMs - nowMs < PROVISIONAL_KEPT_MS / 2) writes.push(this.write(withdrawal, nowMs))
    }
    return writes
  }

  /** Made by this server, perhaps in a former incarnation. */
  isOwn({ replica }: Pick<ProvisionalWithdrawal, 'replica'>): boolean {
    return replica === this.self || serverOfReplica(replica) === serverOfReplica(this.self)
  }

  /** Whether the withdrawal's latest state has yet to become durable on this server. */
  isUnderWay({ storage, id }: ProvisionalWithdrawal): boolean {
    const { table, own } = this.partition
    const entry = table.findNamespace(CellKind.provisional, storage)?.entries.get(id)
    return entry !== undefined && own.pendingObject(entry) !== undefined
  }

  /** The sequence number of the withdrawal's cell, or infinity while this replica has not numbered it. */
  numberOf({ storage, id }: ProvisionalWithdrawal): number {
    const { ownReplica, table } = this.partition
    const entry = table.findNamespace(CellKind.provisional, storage)?.entries.get(id)
    const cell = entry === undefined ? NO_CELL : table.findCell(entry, ownReplica.index)
    return cell === NO_CELL ? Number.POSITIVE_INFINITY : table.numberOf(cell)
  }

  private get self(): ReplicaId {
    return this.partition.ownReplica.replica
  }

  private keep(item: EntryRow, withdrawal: ProvisionalWithdrawal, expiresAtMs: number): void {
    const { id, state } = withdrawal
    if (isUnfinished(state) && this.isOwn(withdrawal)) this.own.set(id, { withdrawal, expiresAtMs })
    else this.own.delete(id)
    this.setUndecided(item, id, isUndecided(state) ? withdrawal : undefined)
  }

  /** A withdrawal that a fold has overlooked goes with the cells of its maker, as does its debt. */
  private forgetDropped(id: string): void {
    const item = this.itemOf.get(id)
    if (item === undefined) return
    if (!this.partition.folds.isReleased(this.byItem.get(item)!.byId.get(id)!.replica)) return
    this.own.delete(id)
    this.setUndecided(item, id, undefined)
  }

  private setUndecided(item: EntryRow, id: string, withdrawal: ProvisionalWithdrawal | undefined): void {
    const known: Undecided = this.byItem.get(item) ?? { byId: new Map(), sums: new Map() }
    const before = known.byId.get(id)
    if (before) addTo(known.sums, before.replica, -before.amount)
    if (withdrawal) {
      known.byId.set(id, withdrawal)
      this.itemOf.set(id, item)
      addTo(known.sums, withdrawal.replica, withdrawal.amount)
    } else for (const rows of [known.byId, this.itemOf]) rows.delete(id)
    if (known.byId.size > 0) this.byItem.set(item, known)
    else this.byItem.delete(item)
  }
}

function addTo(sums: Map<ReplicaId, Quantity>, replica: ReplicaId, amount: Quantity): void {
  const sum = addQuantities(sums.get(replica) ?? 0, amount)
  if (sum === 0) sums.delete(replica)
  else sums.set(replica, sum)
}
