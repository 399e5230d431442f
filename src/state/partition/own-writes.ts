import { assertInvariant } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import { valueBytes } from '../codec/delta-size.js'
import { type Cell, isCounterCell, type ObjectValue } from '../model/cell.js'
import { MAX_BATCH_WRITES, MAX_COUNTER_BYTES, MAX_GRANTING_BYTES, MAX_SPAN_BYTES } from '../model/limits.js'
import { addQuantities, subtractQuantities } from '../model/quantity.js'
import type { Quantity } from '../model/rights.js'
import type { EntryRow } from '../model/rows.js'
import type { CellTable } from '../table/cell-table.js'
import { additionBytes, type ChangeSpan, changeBytes, longLists } from './change-spans.js'
import { FreshDeposits } from './fresh-deposits.js'
import { type JournalNote, JournalNotes } from './journal-notes.js'
import { WithheldRights } from './withheld-rights.js'

/** One change of an entry within a generation: amounts to add for a counter, the whole value otherwise. */
export interface OwnChange {
  readonly entry: EntryRow
  deposited: Quantity
  withdrawn: Quantity
  compensated: Quantity
  granted: Map<ReplicaId, Quantity> | undefined
  object: ObjectValue | undefined
  span: ChangeSpan | undefined
  /** Requests a rewrite of the cell and its grant lists, even if no amount changes. */
  isTouched: boolean
  /** Set when the flush moves grants between the entry's cells or removes some. */
  changesLists: boolean
  /** Set if `granted` gives back part of a claim. */
  givesBack?: true
}

/** One write of a batch. Amounts are positive increments. */
export interface OwnWrite {
  readonly entry: EntryRow
  readonly deposited?: Quantity
  readonly withdrawn?: Quantity
  readonly compensated?: Quantity
  readonly granted?: readonly [receiver: ReplicaId, amount: Quantity]
  readonly object?: ObjectValue
  /** Its `valueBytes`, if the caller knows them. */
  readonly objectBytes?: number
  readonly note?: JournalNote | undefined
}

/**
 * The most changes in one generation. A flush numbers and encodes this many in about 4 ms and applies them in 3 ms.
 * A smaller generation would shorten each flush but raise the cost per write, because repeated writes to one entry
 * are coalesced only within a generation.
 */
export const MAX_GENERATION_CHANGES = 16_000
/** Bytes of object values in one generation, about; counters are small enough to be counted as changes. */
export const MAX_GENERATION_OBJECT_BYTES = 4 * 1024 * 1024

/** The local writes of one flush, coalesced to one change per entry. */
export type Generation = readonly OwnChange[]

/**
 * Buffers local writes between the call and the journal. Local reads see them immediately. They get sequence numbers
 * only when a flush takes them, and cannot leave the server before that (invariant J1: persist before gossip).
 *
 * A *batch* is atomic. Its changes are in one generation, so one flush journals them together. Their sequence
 * numbers are consecutive, and no delta separates them (invariant D4).
 */
export class OwnWrites {
  private open: OwnChange[] = []
  private openObjectBytes = 0
  /** Full generations waiting for their flush, oldest first. */
  private readonly closed: Generation[] = []
  /**
   * The newest value of each object that is not in the table yet, where reads look first. Its flush removes it, and
   * `MAX_GENERATION_CHANGES` for each of `MAX_CLOSED_GENERATIONS` bounds them.
   */
  private readonly pendingObjects = new Map<EntryRow, ObjectValue>()
  /** The grants that are not in the table yet, by entry and receiver. They are bounded and removed like `pendingObjects`. */
  private readonly pendingGrants = new Map<EntryRow, Map<ReplicaId, Quantity>>()
  /** A claim and its return cancel out in `pendingGrants`, which may then be empty although both are under way. */
  private hasClaimed = false
  readonly notes = new JournalNotes()
  readonly withheld = new WithheldRights()
  readonly fresh = new FreshDeposits()

  constructor(private readonly table: CellTable) {}

  get isEmpty(): boolean {
    return this.open.length === 0 && this.closed.length === 0
  }

  /** Full generations that wait for their flush: how far writes are ahead of the journal. */
  get closedCount(): number {
    return this.closed.length
  }

  /** The generation that the newest write went into; a stable object until a flush has taken it. */
  get openGeneration(): Generation {
    return this.open
  }

  /** Closes the open generation if it is full, so that the next write will not have to. */
  leaveRoom(): void {
    const isFull = this.open.length >= MAX_GENERATION_CHANGES
    if (isFull || this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) this.closeGeneration()
  }

  /** Returns all unflushed generations, oldest first. */
  generations(): readonly Generation[] {
    return [...this.closed, this.open]
  }

  deposit(entry: EntryRow, amount: Quantity): void {
    this.table.addToTotal(entry, amount)
    const change = this.changeOf(entry)
    change.deposited = addQuantities(change.deposited, amount)
  }

  /** Takes items out whether backed or not; the caller has compared `rights` and the quantity. */
  withdraw(entry: EntryRow, amount: Quantity): void {
    this.table.addToTotal(entry, -amount)
    this.fresh.spend(entry, amount)
    const change = this.changeOf(entry)
    change.withdrawn = addQuantities(change.withdrawn, amount)
  }

  /** Takes part of an own withdrawal back. */
  compensate(entry: EntryRow, amount: Quantity): void {
    this.table.addToTotal(entry, amount)
    const change = this.changeOf(entry)
    change.compensated = addQuantities(change.compensated, amount)
  }

  /** Hands own rights over; they are gone here at once and arrive there once this write is durable. */
  grant(entry: EntryRow, receiver: ReplicaId, amount: Quantity): void {
    assertInvariant(receiver !== this.table.selfReplica, 'W1', 'a replica cannot grant rights to itself')
    assertInvariant(amount > 0 && amount <= this.rights(entry), 'W2', `grant of ${amount} beyond own rights`)
    this.leaveFullSpan(entry, MAX_GRANTING_BYTES)
    this.addGrant(entry, receiver, amount)
  }

  /**
   * Claims rights left on a former replica of this server, which must no longer write. A negative amount gives back
   * an excess claim, or pays that replica's debt out of another claim. The cell records a claim as a grant of the opposite sign.
   */
  claim(entry: EntryRow, former: ReplicaId, amount: Quantity): void {
    this.leaveFullSpan(entry, MAX_GRANTING_BYTES)
    this.addGrant(entry, former, -amount)
    if (amount < 0) this.changeOf(entry).givesBack = true
  }

  /** Everything ever granted to a replica, grants under way included. Monotone within an incarnation. */
  grantedTotal(entry: EntryRow, receiver: ReplicaId): Quantity {
    const pending = this.pendingGrants.get(entry)?.get(receiver) ?? 0
    return addQuantities(this.table.ownGrantTo(entry, receiver), pending)
  }

  /**
   * Returns the rights granted by writes that are not in the table yet, which have left here but not arrived
   * anywhere.
   */
  grantsUnderWay(entry: EntryRow): Quantity {
    let sum: Quantity = 0
    for (const amount of this.pendingGrants.get(entry)?.values() ?? []) sum = addQuantities(sum, amount)
    return sum
  }

  /**
   * Deducts the claims that are not in the table yet from the former replicas in `rights`. This replica has those
   * rights already, so they would otherwise count twice.
   */
  afterClaims(entry: EntryRow, rights: ReadonlyMap<ReplicaId, Quantity>): ReadonlyMap<ReplicaId, Quantity> {
    const pending = this.pendingGrants.get(entry)
    if (!pending) return rights
    const after = new Map(rights)
    for (const [former, amount] of pending)
      if (amount < 0) after.set(former, addQuantities(after.get(former) ?? 0, amount))
    return after
  }

  private addPendingGrant(entry: EntryRow, receiver: ReplicaId, amount: Quantity): void {
    const grants = this.pendingGrants.get(entry) ?? new Map<ReplicaId, Quantity>()
    const sum = addQuantities(grants.get(receiver) ?? 0, amount)
    if (sum === 0) grants.delete(receiver)
    else grants.set(receiver, sum)
    if (grants.size === 0) this.pendingGrants.delete(entry)
    else this.pendingGrants.set(entry, grants)
  }

  private addGrant(entry: EntryRow, receiver: ReplicaId, amount: Quantity): void {
    if (amount < 0) this.hasClaimed = true
    this.addPendingGrant(entry, receiver, amount)
    this.table.addRightsElsewhere(entry, amount)
    const change = this.changeOf(entry)
    if (change.span && !change.granted) change.span.bytes += MAX_GRANTING_BYTES
    change.granted ??= new Map()
    change.granted.set(receiver, addQuantities(change.granted.get(receiver) ?? 0, amount))
  }

  setObject(entry: EntryRow, value: ObjectValue): void {
    const bytes = valueBytes(value)
    this.leaveFullSpan(entry, bytes)
    if (this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) this.closeGeneration()
    this.putObject(entry, value, bytes)
  }

  /** Closes the open generation if the entry's change is in a span that has no room for `bytes` more. */
  private leaveFullSpan(entry: EntryRow, bytes: number): void {
    const slot = this.table.openSlot.get(entry)
    const span = slot >= 0 ? this.open[slot]!.span : undefined
    if (span && span.bytes + bytes > MAX_SPAN_BYTES) this.closeGeneration()
  }

  /** Writes an object in a generation of its own, so that earlier writes get lower numbers and later ones higher. */
  setObjectAlone(entry: EntryRow, value: ObjectValue): void {
    this.closeGeneration()
    this.setObject(entry, value)
    this.closeGeneration()
  }

  /**
   * Schedules a rewrite of a counter cell and its pages without changing its amounts, which advances folds and
   * zeroing.
   */
  touch(entry: EntryRow): void {
    this.leaveFullSpan(entry, Number.POSITIVE_INFINITY)
    this.changeOf(entry).isTouched = true
  }

  private putObject(entry: EntryRow, value: ObjectValue, bytes: number): void {
    const change = this.changeOf(entry)
    change.object = value
    if (change.span) change.span.bytes += bytes
    this.openObjectBytes += bytes
    this.pendingObjects.set(entry, value)
  }

  /** Whether rights may be granted to this replica: not once another one reclaims it. */
  canGrant(receiver: ReplicaId): boolean {
    return receiver !== this.table.selfReplica && !this.table.folds?.isFolded(receiver)
  }

  /** Own rights as of now, own writes under way and grants that have arrived included; negative is a debt. */
  rights(entry: EntryRow): Quantity {
    return subtractQuantities(this.table.ownRights(entry), this.withheld.of(entry))
  }

  /**
   * Applies several writes atomically. If it throws, nothing has changed.
   * @throws InvariantViolation if they exceed `MAX_BATCH_WRITES` or `MAX_SPAN_BYTES`, or grant rights that are not
   * there.
   */
  batch(writes: readonly OwnWrite[]): void {
    assertInvariant(writes.length <= MAX_BATCH_WRITES, 'D4', `a batch of ${writes.length} writes`)
    if (writes.some(({ granted }) => granted)) this.requireGrantable(writes)
    let bytes = 0
    for (const write of writes) bytes += additionBytes(write)
    const most = writes.length * MAX_COUNTER_BYTES + bytes
    assertInvariant(most <= MAX_SPAN_BYTES, 'D4', 'a batch larger than a message may be')
    let all = writes
    for (const { note } of writes) if (note?.tallies) all = all.concat(note.tallies)
    const entries = all.map(({ entry }) => entry)
    if (!this.roomFor(entries, bytes)) this.closeGeneration()
    this.joinSpan(entries)
    for (const write of all) this.write(write)
  }

  private write({
    entry,
    deposited,
    withdrawn,
    compensated,
    granted,
    object,
    objectBytes,
    note,
  }: OwnWrite): void {
    if (deposited) this.deposit(entry, deposited)
    if (compensated) this.compensate(entry, compensated)
    if (withdrawn) this.withdraw(entry, withdrawn)
    if (granted) this.addGrant(entry, granted[0], granted[1])
    if (object) this.putObject(entry, object, objectBytes ?? valueBytes(object))
    if (note) this.notes.add(this.open, note)
  }

  /**
   * Re-applies changes that an earlier run journalled, without checking rights again. They were in one generation
   * and stay in one, which the committer takes as a whole.
   */
  readopt(entries: readonly EntryRow[], cells: readonly Cell[]): void {
    this.joinSpan(entries)
    for (const [position, cell] of cells.entries()) {
      const entry = entries[position]!
      if (!isCounterCell(cell)) {
        this.write({ entry, object: cell.value })
        continue
      }
      const { deposited, withdrawn, compensated, granted } = cell.value
      this.write({ entry, deposited, withdrawn, compensated })
      for (const [receiver, amount] of granted) this.addGrant(entry, receiver, amount)
    }
  }

  private requireGrantable(writes: readonly OwnWrite[]): void {
    const rights = new Map<EntryRow, Quantity>()
    for (const { entry, deposited, withdrawn, compensated, granted } of writes) {
      let left = rights.get(entry) ?? this.rights(entry)
      left = addQuantities(
        addQuantities(left, deposited ?? 0),
        addQuantities(compensated ?? 0, -(withdrawn ?? 0)),
      )
      if (granted) {
        assertInvariant(
          granted[0] !== this.table.selfReplica,
          'W1',
          'a replica cannot grant rights to itself',
        )
        left = addQuantities(left, -granted[1])
        // A write may always grant what it deposits itself, even if the replica is otherwise in debt.
        const broughtIn = addQuantities(deposited ?? 0, compensated ?? 0)
        const isBacked = left >= 0 || granted[1] <= broughtIn
        assertInvariant(granted[1] > 0 && isBacked, 'W2', `grant of ${granted[1]} beyond own rights`)
      }
      rights.set(entry, left)
    }
  }

  /** Brings the open changes of all entries, which may repeat, into one span. */
  private joinSpan(entries: readonly EntryRow[]): void {
    if (entries.every((entry) => entry === entries[0])) return
    const first = this.changeOf(entries[0]!).span
    if (first && entries.every((entry) => this.changeOf(entry).span === first)) return
    const span: ChangeSpan = { members: [], bytes: 0 }
    for (const entry of entries) {
      const change = this.changeOf(entry)
      if (change.span === span) continue
      span.bytes += change.span?.bytes ?? changeBytes(change)
      for (const member of change.span?.members ?? [change]) {
        member.span = span
        span.members.push(member)
      }
    }
  }

  /** Whether the open generation has room for these entries' changes as one span, plus `bytes`. */
  private roomFor(entries: readonly EntryRow[], bytes: number): boolean {
    if (this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) return false
    const spans: ChangeSpan[] = []
    let fresh = 0
    let sum = bytes
    for (const entry of entries) {
      const slot = this.table.openSlot.get(entry)
      const change = slot >= 0 ? this.open[slot]! : undefined
      if (!change) fresh += 1
      if (!change?.span) sum += changeBytes(change)
      else if (!spans.includes(change.span)) spans.push(change.span)
    }
    for (const span of spans) sum += span.bytes
    return this.open.length + fresh <= MAX_GENERATION_CHANGES && sum <= MAX_SPAN_BYTES
  }

  pendingObject(entry: EntryRow): ObjectValue | undefined {
    return this.pendingObjects.get(entry)
  }

  /** The entries that have a `pendingObject`, in the order of their first writes. */
  pendingEntries(): Iterable<EntryRow> {
    return this.pendingObjects.keys()
  }

  /** Removes and returns the oldest generation, closing it if necessary. The result is empty if there is none. */
  take(): Generation {
    if (this.closed.length === 0) this.closeGeneration()
    return this.closed.shift() ?? []
  }

  /**
   * Returns the generation to be numbered next, closing it if necessary. Long grant lists in its spans are first
   * moved to pages in a generation of their own, so that a span stays within its size limit however many grants
   * there are.
   */
  nextToNumber(): Generation | undefined {
    if (this.closed.length === 0) this.closeGeneration()
    const entries = longLists(this.closed[0] ?? [], this.table)
    if (entries.length > 0)
      this.closed.unshift(entries.map((entry) => ({ ...emptyChange(entry), isTouched: true })))
    return this.closed[0]
  }

  takeToNumber(): Generation {
    this.nextToNumber()
    return this.take()
  }

  /** Closes the open generation, so that later writes go into a new one. */
  closeGeneration(): void {
    if (this.open.length === 0) return
    for (const change of this.open) this.table.openSlot.set(change.entry, -1)
    this.closed.push(this.open)
    this.open = []
    this.openObjectBytes = 0
  }

  /** Drops a generation's pending objects and grants, now that the table holds them. */
  merged(generation: Generation): void {
    if (this.pendingObjects.size === 0 && this.pendingGrants.size === 0 && !this.hasClaimed) return
    for (const change of generation) {
      for (const [receiver, amount] of change.granted ?? []) {
        this.addPendingGrant(change.entry, receiver, -amount)
      }
      if (change.object && this.pendingObjects.get(change.entry) === change.object) {
        this.pendingObjects.delete(change.entry)
      }
    }
  }

  /** Reverts the local effects of a generation from an earlier run, which turned out to be numbered already. */
  forget(generation: Generation): void {
    for (const { entry, deposited, withdrawn, compensated, granted, object } of generation) {
      this.table.addToTotal(entry, -deposited)
      this.table.addToTotal(entry, withdrawn)
      this.table.addToTotal(entry, -compensated)
      for (const [receiver, amount] of granted ?? []) {
        this.addPendingGrant(entry, receiver, -amount)
        this.table.addRightsElsewhere(entry, -amount)
      }
      if (object && this.pendingObjects.get(entry) === object) this.pendingObjects.delete(entry)
    }
  }

  private changeOf(entry: EntryRow): OwnChange {
    const slot = this.table.openSlot.get(entry)
    if (slot >= 0) return this.open[slot]!
    if (this.open.length >= MAX_GENERATION_CHANGES) this.closeGeneration()
    const change = emptyChange(entry)
    this.table.changed(entry)
    this.table.openSlot.set(entry, this.open.push(change) - 1)
    return change
  }
}

export function emptyChange(entry: EntryRow): OwnChange {
  return {
    entry,
    deposited: 0,
    withdrawn: 0,
    compensated: 0,
    granted: undefined,
    object: undefined,
    span: undefined,
    isTouched: false,
    changesLists: false,
  }
}
