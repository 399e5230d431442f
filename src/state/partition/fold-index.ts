import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import {
  CellKind,
  type CounterValue,
  type ObjectCell,
  type ObjectValue,
  type PassName,
} from '../model/cell.js'
import { type Fold, type FoldView, foldedBy, isOfServer, isUpTo } from '../model/fold.js'
import { GoneServers } from '../model/gone-servers.js'
import { MAX_CLAIM } from '../model/limits.js'
import { isSamePass, withPassed } from '../model/passed-items.js'
import { addQuantities } from '../model/quantity.js'
import {
  addGrants,
  counterContribution,
  type Quantity,
  type ReplicaCounter,
  rightsByReplica,
} from '../model/rights.js'
import type { CellRow, EntryRow, ReplicaIndex } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import type { GrantsTo } from './dormant/dormant-cells.js'
import { type Cover, isComplete, type ReplicaState } from './replica-state.js'

/** The sum of an entry's durable cells that count, and the part of it to which this replica holds the rights. */
export interface EntryBooks {
  readonly sum: Quantity
  readonly own: Quantity
}

/**
 * Bounds the walk along successors. No valid chain is this long; the limit guards against cells written by a bug.
 */
const MAX_SUCCESSION = 1_000

/**
 * Which replicas of a partition have been folded into another one (see fold.ts). This decides which
 * cells count and who holds which rights. It depends on the cells alone, not on the order in which they arrived.
 */
export class FoldIndex implements FoldView {
  /** The replica that this server writes as. */
  self: ReplicaState | undefined
  /**
   * Maps a server to the replicas that fold some of its replicas. A server is removed when the cells of those replicas are
   * gone.
   */
  private readonly byServer = new Map<string, ReplicaState[]>()
  /**
   * For those of these servers whose name has been retired, the last replica whose retirement is over. It follows `gone` only with
   * `forgetRetired`, so that the caller can count the rights before and after.
   */
  private readonly retiredUpTo = new Map<string, ReplicaId>()
  gone = new GoneServers()
  /** How often `forgetRetired` was called. */
  retirementsEnded = 0
  /** The replicas that are released but not yet dropped. Each is removed when its drop begins. */
  private readonly awaiting = new Set<ReplicaState>()
  /**
   * Server → the latest of its replicas whose cells may be dropped, and the replica that said so. A server keeps its one
   * row until it is retired.
   */
  private readonly released = new Map<string, { readonly last: ReplicaId; readonly by: ReplicaState }>()

  constructor(
    private readonly table: CellTable,
    private readonly stateAt: (index: ReplicaIndex) => ReplicaState,
    /** The dropped replicas whose cells are still being removed. */
    private readonly leaving: readonly ReplicaState[],
  ) {}

  get isEmpty(): boolean {
    return this.byServer.size === 0
  }

  /**
   * Cells of a dropped replica are still here. Whether they count depends on the successor's cell, also after
   * `forgetRetired` has forgotten the fold.
   */
  get hasLeaving(): boolean {
    return this.leaving.length > 0
  }

  /** Called when the partition has a new replica. */
  created(state: ReplicaState): void {
    state.coveredBy = [...this.covers(state.replica)]
  }

  /** Called when the removal of a replica's cells begins. */
  dropping(state: ReplicaState): void {
    this.awaiting.delete(state)
  }

  /** Called when all of a replica's cells are gone. */
  dropped(state: ReplicaState, states: readonly (ReplicaState | undefined)[]): void {
    for (const { last } of state.folds) this.removeSuccessor(serverOfReplica(last), state)
    for (const other of states) {
      if (other) other.coveredBy = other.coveredBy.filter(({ by }) => by !== state)
    }
  }

  /**
   * Indexes a fold cell of `state` and returns whether it is new. If so, the cells that count may have changed in
   * every entry where `state` has a cell above `number`.
   */
  fold(state: ReplicaState, { key, number, value }: ObjectCell, states: readonly ReplicaState[]): boolean {
    const last = foldedBy(value, state.replica)
    if (last === undefined || isAmong(last, state.folds) || this.isRetired(last)) return false
    state.folds.push({ last, number, key })
    const server = serverOfReplica(last)
    this.byServer.set(server, [...new Set([...this.of(server), state])])
    const retired = this.gone.retired.get(server)
    if (retired !== undefined) this.retiredUpTo.set(server, retired)
    const cover = { by: state, above: number }
    for (const other of states) if (isUpTo(other.replica, last)) other.coveredBy = [...other.coveredBy, cover]
    return true
  }

  release(state: ReplicaState, value: ObjectValue, states: readonly ReplicaState[]): void {
    const last = foldedBy(value, state.replica)
    if (last === undefined) return
    const server = serverOfReplica(last)
    const before = this.released.get(server)
    if (before && !isUpTo(before.last, last)) return
    // A successor keeps the cell after the retirement is over, when nothing would remove the row any more.
    if (!this.isRetired(last)) this.released.set(server, { last, by: state })
    for (const other of states) if (isUpTo(other.replica, last)) this.awaiting.add(other)
  }

  /**
   * Whether the replica's cells were dropped or may be at any moment, so that further writes of it must be refused.
   */
  isReleased(replica: ReplicaId): boolean {
    if (this.isRetired(replica)) return true
    if (this.released.size === 0) return false
    const released = this.released.get(serverOfReplica(replica))
    return released !== undefined && isUpTo(replica, released.last)
  }

  /** The latest replica of a server whose fold is released, until that server's retirement is over. */
  lastReleased(server: string): ReplicaId | undefined {
    return this.released.get(server)?.last
  }

  /** Whether the replica's server was retired and its reclaim is complete. */
  isRetired(replica: ReplicaId): boolean {
    return this.gone.isRetired(replica)
  }

  /** Whether another server reclaims the replica, in which case a later incarnation of its own server must not. */
  isReclaimedElsewhere(replica: ReplicaId): boolean {
    if (this.gone.has(replica)) return true
    for (const { by } of this.covers(replica)) if (!isOfServer(by.replica, replica)) return true
    return false
  }

  /** Whether another server's reclaim of this server is still in progress. */
  isBeingTaken(server: string): boolean {
    return (
      this.gone.fenced.has(server) ||
      this.of(server).some(({ replica }) => serverOfReplica(replica) !== server)
    )
  }

  /**
   * Forgets the folds of a retired server, once every member has dropped its replicas and no cell names them. Any of
   * its cells that are still here came from an older copy of some server's state.
   */
  forgetRetired(last: ReplicaId, states: readonly ReplicaState[]): void {
    this.retirementsEnded += 1
    const server = serverOfReplica(last)
    for (const state of states) {
      if (serverOfReplica(state.replica) === server) {
        if (isUpTo(state.replica, last)) this.awaiting.add(state)
        continue
      }
      if (!state.folds.some((fold) => isUpTo(fold.last, last))) continue
      const left = state.folds.filter((fold) => !isUpTo(fold.last, last))
      state.folds.splice(0, state.folds.length, ...left)
      if (!left.some((fold) => serverOfReplica(fold.last) === server)) this.removeSuccessor(server, state)
    }
    if (this.byServer.has(server)) this.retiredUpTo.set(server, last)
    const released = this.released.get(server)
    if (released && isUpTo(released.last, last)) this.released.delete(server)
  }

  private removeSuccessor(server: string, state: ReplicaState): void {
    const left = this.of(server).filter((other) => other !== state)
    if (left.length > 0) this.byServer.set(server, left)
    else for (const rows of [this.byServer, this.retiredUpTo]) rows.delete(server)
  }

  /** For each server the latest replica whose cells are, in every entry, part of a later one's. */
  ended(): ReplicaId[] {
    const released = [...this.released.values()].filter(({ by }) => isComplete(by)).map(({ last }) => last)
    return [...released, ...this.gone.retired.values()]
  }

  /**
   * Returns the released replicas that may be dropped, because their successor's cells have all arrived. Until then
   * a released replica keeps counting.
   */
  droppable(): ReplicaState[] {
    if (this.awaiting.size === 0) return []
    return [...this.awaiting].filter((state) => {
      if (state === this.self) return false
      return (
        this.isRetired(state.replica) || isComplete(this.released.get(serverOfReplica(state.replica))!.by)
      )
    })
  }

  /** Whether a successor has begun to fold the replica, after which it receives no more grants. */
  isFolded(replica: ReplicaId): boolean {
    return !this.covers(replica).next().done
  }

  /**
   * Describes the storages whose grants may give this server work. A successor reclaims the grants that anybody has made to
   * the replicas that it folds. Any other server only redirects its own grants, so it need not wake a storage that it never wrote.
   */
  get withGrantsToFolded(): GrantsTo {
    const { self } = this
    const receiver = (replica: ReplicaId) => this.isFolded(replica)
    return self?.folds.length === 0 ? { receiver, onlyWrittenBy: self } : { receiver }
  }

  /** Whether the successor's cell in this entry was written after its fold, and so includes the folded cells. */
  private includes({ by, above }: Cover, entry: EntryRow): boolean {
    const row = this.table.findCell(entry, by.index)
    return row >= 0 && this.table.numberOf(row) > above
  }

  /** Whether this cell counts by itself. It stops counting once a successor's cell includes it (invariant F1). */
  counts(row: CellRow): boolean {
    const { coveredBy } = this.stateAt(this.table.replicaOf(row))
    if (coveredBy.length === 0) return true
    const entry = this.table.entryOf(row)
    return !coveredBy.some((cover) => this.includes(cover, entry))
  }

  /** Who holds the rights of `replica` under the entry: the latest successor that includes its cell there (invariant F2). */
  holderOf(entry: EntryRow, replica: ReplicaId): ReplicaId {
    return this.goesBack(replica) ? replica : this.debtorOf(entry, replica)
  }

  /** A grant to a retired replica goes back to its giver, although the folds of a later server of that name still cover it. */
  private goesBack(receiver: ReplicaId): boolean {
    if (this.retiredUpTo.size === 0) return false
    return receiver <= (this.retiredUpTo.get(serverOfReplica(receiver)) ?? '')
  }

  /** Who answers for the withdrawals of `replica` under the entry. That is its holder, and stays so after a retirement. */
  debtorOf(entry: EntryRow, replica: ReplicaId): ReplicaId {
    if (this.isEmpty) return replica
    let holder = replica
    for (let step = 0; step < MAX_SUCCESSION; step++) {
      const next = this.successorOf(entry, holder)
      if (next === undefined) break
      holder = next
    }
    return holder
  }

  private successorOf(entry: EntryRow, replica: ReplicaId): ReplicaId | undefined {
    for (const cover of this.covers(replica)) if (this.includes(cover, entry)) return cover.by.replica
    return undefined
  }

  /** Whether `successor` reclaims what `replica` has written. */
  isSuccessor(successor: ReplicaId, replica: ReplicaId): boolean {
    for (const { by } of this.covers(replica)) if (by.replica === successor) return true
    return false
  }

  /** Rights by replica, from the durable cells that count. */
  rights(entry: EntryRow): Map<ReplicaId, Quantity> {
    return rightsByReplica(this.counting(entry), (replica) => this.holderOf(entry, replica))
  }

  books(entry: EntryRow): EntryBooks {
    let sum: Quantity = 0
    for (const { value } of this.counting(entry)) sum = addQuantities(sum, counterContribution(value))
    const { self } = this
    return { sum, own: self === undefined ? 0 : (this.rights(entry).get(self.replica) ?? 0) }
  }

  /**
   * Returns the value of the local counter cell to be written under `number`. It includes the folded cells and
   * redirects grants to their current holders.
   */
  valueToWrite(entry: EntryRow, number: number, value: CounterValue): CounterValue {
    let { deposited, withdrawn, compensated } = value
    const granted = [...value.granted]
    const passed = [...(value.passed ?? [])]
    const taken = [...(value.taken ?? [])]
    for (const row of this.rowsToReclaim(entry, number)) {
      const former = this.table.counterValue(row)
      deposited = addQuantities(deposited, former.deposited)
      withdrawn = addQuantities(withdrawn, former.withdrawn)
      compensated = addQuantities(compensated, former.compensated)
      granted.push(...former.granted)
      passed.push(...(former.passed ?? []))
      taken.push(...(former.taken ?? []))
    }
    const renamed = passed.map((items) => ({ ...items, receiver: this.holderOf(entry, items.receiver) }))
    return {
      deposited,
      withdrawn,
      compensated,
      granted: this.presentNames(entry, number, granted),
      ...(renamed.length > 0 && { passed: renamed }),
      ...(taken.length > 0 && { taken }),
    }
  }

  /**
   * Rewrites a grant list, for a local cell with this sequence number, in terms of the replicas that now hold the
   * rights.
   */
  presentNames(entry: EntryRow, number: number, granted: CounterValue['granted']): CounterValue['granted'] {
    if (granted.length === 0) return granted
    const self = this.self!
    const folds = foldsBefore(self, number)
    const totals = new Map<ReplicaId, Quantity>()
    for (const [receiver, amount] of granted) {
      const holder = this.holderOf(entry, receiver)
      // A claim is valid only against the same server's replicas. Another server that reclaimed one keeps its
      // rights.
      if (amount < 0 && !isOfServer(holder, self.replica)) continue
      // Grants among the folded replicas and their successor cancel out.
      if (folds.length > 0 && (holder === self.replica || isAmong(holder, folds))) continue
      totals.set(holder, addQuantities(totals.get(holder) ?? 0, amount))
    }
    // Claims that a fold unites may exceed the limit. The excess stays with the former replica until that is folded too.
    for (const [holder, total] of totals) if (total < -MAX_CLAIM) totals.set(holder, -MAX_CLAIM)
    return addGrants([], totals)
  }

  /** Yields the cells that the local cell must newly include when it is written under `number`. */
  *rowsToReclaim(entry: EntryRow, number: number = Number.POSITIVE_INFINITY): IterableIterator<CellRow> {
    const { self } = this
    if (!self || self.folds.length === 0) return
    for (const row of this.table.cellsOf(entry)) {
      const { coveredBy } = this.stateAt(this.table.replicaOf(row))
      if (coveredBy.some(({ by, above }) => by === self && above < number) && this.counts(row)) yield row
    }
  }

  /** Whether a cell is of this replica or of one that it reclaims. */
  isOwnOrFormer(row: CellRow): boolean {
    const state = this.stateAt(this.table.replicaOf(row))
    return state === this.self || state.coveredBy.some(({ by }) => by === this.self)
  }

  /** Whether an own write of the entry, even an empty one, would move a fold on. */
  isUnfinished(entry: EntryRow): boolean {
    return !this.isEmpty && !this.unfinished(entry).next().done
  }

  /** Yields the replicas whose cells or rights such a write would reclaim, or would redirect to their successors. */
  *unfinished(entry: EntryRow): IterableIterator<ReplicaId> {
    const { self, table } = this
    if (!self || this.isEmpty || table.namespaceOf(entry).kind !== CellKind.counter) return
    const { folds } = self
    for (const row of table.cellsOf(entry)) {
      const { coveredBy, replica } = this.stateAt(table.replicaOf(row))
      const covers = folds.length === 0 ? [] : coveredBy.filter(({ by }) => by === self)
      // A cell that another folded replica includes would count again once that replica is dropped.
      if (covers.length > 0 && !covers.some((cover) => this.includes(cover, entry))) yield replica
      const isOwn = table.replicaOf(row) === self.index
      if (!isOwn && (folds.length === 0 || !this.counts(row))) continue
      for (const receiver of table.counters.receivers(row)) {
        if (this.goesBack(receiver)) continue
        const holder = this.holderOf(entry, receiver)
        const isTaken = isAmong(holder, folds)
        if (isOwn ? isTaken || holder !== receiver : isTaken && holder !== self.replica) yield holder
      }
    }
  }

  private counting(entry: EntryRow): ReplicaCounter[] {
    const counting: ReplicaCounter[] = []
    for (const row of this.table.cellsOf(entry)) {
      if (!this.counts(row)) continue
      const { replica } = this.stateAt(this.table.replicaOf(row))
      counting.push({ replica, value: this.valueInFull(row) })
    }
    return counting
  }

  /** Returns a cell's value with its passed but untaken items counted as deposited and granted. */
  valueInFull(row: CellRow): CounterValue {
    const value = this.table.counterValue(row)
    if (value.passed === undefined) return value
    const entry = this.table.entryOf(row)
    return withPassed(value, (items) => this.takerOf(entry, items) === undefined)
  }

  /** Returns the cell that has taken these items, if there is one. */
  takerOf(entry: EntryRow, items: PassName): CellRow | undefined {
    for (const row of this.table.cellsOf(entry)) {
      const { taken } = this.table.counters.passes(row)
      if (taken?.some((name) => isSamePass(name, items)) && this.counts(row)) return row
    }
    return undefined
  }

  private *covers(replica: ReplicaId): IterableIterator<Cover> {
    if (this.isEmpty) return
    for (const by of this.of(serverOfReplica(replica))) {
      for (const { last, number } of by.folds) if (isUpTo(replica, last)) yield { by, above: number }
    }
  }

  private of(server: string): readonly ReplicaState[] {
    return this.byServer.get(server) ?? []
  }
}

/** Returns the folds that a cell with this sequence number includes. */
export function foldsBefore({ folds }: Pick<ReplicaState, 'folds'>, number: number): readonly Fold[] {
  if (folds.length === 0) return folds
  return folds.filter((fold) => fold.number < number)
}

export function isAmong(replica: ReplicaId, folds: readonly Fold[]): boolean {
  return folds.some(({ last }) => isUpTo(replica, last))
}
