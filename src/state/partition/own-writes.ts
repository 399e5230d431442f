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
  /** The lists of grants are to be brought up to date, whatever else changes. */
  isTouched: boolean
  /** Its flush moves grants between cells of the entry, or takes some back. */
  changesLists: boolean
}

/** One write of a batch. Amounts are positive increments. */
export interface OwnWrite {
  readonly entry: EntryRow
  readonly deposited?: Quantity
  readonly withdrawn?: Quantity
  readonly compensated?: Quantity
  readonly granted?: readonly [receiver: ReplicaId, amount: Quantity]
  readonly object?: ObjectValue
  readonly note?: JournalNote | undefined
}

/**
 * Changes in one generation. One flush numbers and encodes so many in about 4 ms, and takes them into the table in 3
 * ms. A smaller generation would make a flush cheaper but each write dearer. An entry that is written again before its
 * flush costs nothing, and a larger generation has more such entries.
 */
export const MAX_GENERATION_CHANGES = 16_000
/** Bytes of object values in one generation, about; counters are small enough to be counted as changes. */
export const MAX_GENERATION_OBJECT_BYTES = 4 * 1024 * 1024

/** The own writes of one flush: each touched entry once, however often it was written. */
export type Generation = readonly OwnChange[]

/**
 * Own writes between the call and the journal. Reads on this server see them at once. They get a number only when a
 * flush takes them, and cannot leave the server before (invariant J1: persist before gossip).
 *
 * A *batch* is all or nothing. Its changes lie in one generation, so one flush journals them together. Their numbers
 * are consecutive, and no delta separates them (invariant D4).
 */
export class OwnWrites {
  private open: OwnChange[] = []
  private openObjectBytes = 0
  /** Full generations waiting for their flush, oldest first. */
  private readonly sealed: Generation[] = []
  /** Object values not yet in the table, newest last wins; reads look here first. */
  private readonly pendingObjects = new Map<EntryRow, ObjectValue>()
  /** Grants not yet in the table: entry → receiver → amount. */
  private readonly pendingGrants = new Map<EntryRow, Map<ReplicaId, Quantity>>()
  readonly notes = new JournalNotes()
  readonly withheld = new WithheldRights()

  constructor(private readonly table: CellTable) {}

  get isEmpty(): boolean {
    return this.open.length === 0 && this.sealed.length === 0
  }

  /** Full generations that wait for their flush: how far writes are ahead of the journal. */
  get sealedCount(): number {
    return this.sealed.length
  }

  /** The generation that the newest write went into; a stable object until a flush has taken it. */
  get openGeneration(): Generation {
    return this.open
  }

  /** The next write gets a place in the open generation, or begins a new one. */
  leaveRoom(): void {
    const isFull = this.open.length >= MAX_GENERATION_CHANGES
    if (isFull || this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) this.seal()
  }

  /** All that no flush has taken yet, oldest first. */
  generations(): readonly Generation[] {
    return [...this.sealed, this.open]
  }

  deposit(entry: EntryRow, amount: Quantity): void {
    this.table.addToTotal(entry, amount)
    const change = this.changeOf(entry)
    change.deposited = addQuantities(change.deposited, amount)
  }

  /** Takes items out whether backed or not; the caller has compared `rights` and the quantity. */
  withdraw(entry: EntryRow, amount: Quantity): void {
    this.table.addToTotal(entry, -amount)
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
   * Takes rights over that a former replica of this server has left; a negative amount gives back what was not there.
   * In the cell it is a grant of the opposite sign. Only for replicas that write no more.
   */
  claim(entry: EntryRow, former: ReplicaId, amount: Quantity): void {
    this.leaveFullSpan(entry, MAX_GRANTING_BYTES)
    this.addGrant(entry, former, -amount)
  }

  /** Everything ever granted to a replica, grants under way included. Monotone within an incarnation. */
  grantedTotal(entry: EntryRow, receiver: ReplicaId): Quantity {
    const pending = this.pendingGrants.get(entry)?.get(receiver) ?? 0
    return addQuantities(this.table.ownGrantTo(entry, receiver), pending)
  }

  /** What has been given away by writes that are not in the table yet: gone here, not arrived anywhere. */
  grantsUnderWay(entry: EntryRow): Quantity {
    let sum: Quantity = 0
    for (const amount of this.pendingGrants.get(entry)?.values() ?? []) sum = addQuantities(sum, amount)
    return sum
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
    if (this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) this.seal()
    this.putObject(entry, value, bytes)
  }

  /** Begins a new generation when the open change of the entry is in a span that takes no more `bytes`. */
  private leaveFullSpan(entry: EntryRow, bytes: number): void {
    const slot = this.table.openSlot.get(entry)
    const span = slot >= 0 ? this.open[slot]!.span : undefined
    if (span && span.bytes + bytes > MAX_SPAN_BYTES) this.seal()
  }

  /** An object value in a generation of its own: what was written before it gets lower numbers, the rest higher ones. */
  setObjectAlone(entry: EntryRow, value: ObjectValue): void {
    this.seal()
    this.setObject(entry, value)
    this.seal()
  }

  /** Writes a counter as it is once more, with all its pages: its cell takes over what a fold gives it. */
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

  /** Whether rights may be granted to this replica: not once another one takes it over. */
  canGrant(receiver: ReplicaId): boolean {
    return receiver !== this.table.selfReplica && !this.table.folds?.isFolded(receiver)
  }

  /** Own rights as of now, own writes under way and grants that have arrived included; negative is a debt. */
  rights(entry: EntryRow): Quantity {
    return subtractQuantities(this.table.ownRights(entry), this.withheld.of(entry))
  }

  /**
   * Several writes as one. Nothing has happened when this throws.
   * @throws InvariantViolation when they exceed `MAX_BATCH_WRITES` or `MAX_SPAN_BYTES`, or give rights that are
   * not there.
   */
  batch(writes: readonly OwnWrite[]): void {
    assertInvariant(writes.length <= MAX_BATCH_WRITES, 'D4', `a batch of ${writes.length} writes`)
    this.requireGrantable(writes)
    let bytes = 0
    for (const write of writes) bytes += additionBytes(write)
    const most = writes.length * MAX_COUNTER_BYTES + bytes
    assertInvariant(most <= MAX_SPAN_BYTES, 'D4', 'a batch larger than a message may be')
    const entries = new Set(writes.map(({ entry }) => entry))
    if (!this.roomFor(entries, bytes)) this.seal()
    this.joinSpan(entries)
    for (const write of writes) this.write(write)
  }

  private write({ entry, deposited, withdrawn, compensated, granted, object, note }: OwnWrite): void {
    if (deposited) this.deposit(entry, deposited)
    if (compensated) this.compensate(entry, compensated)
    if (withdrawn) this.withdraw(entry, withdrawn)
    if (granted) this.addGrant(entry, granted[0], granted[1])
    if (object) this.putObject(entry, object, valueBytes(object))
    if (note) this.notes.add(this.open, note)
  }

  /**
   * Takes up changes again that an earlier run made; what was allowed then is not asked again. They were in one generation,
   * and stay in one: the committer takes it whole.
   */
  readopt(entries: readonly EntryRow[], cells: readonly Cell[]): void {
    this.joinSpan(new Set(entries))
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
        // What the same write brings in may be handed on whatever else is owed.
        const broughtIn = addQuantities(deposited ?? 0, compensated ?? 0)
        const isBacked = left >= 0 || granted[1] <= broughtIn
        assertInvariant(granted[1] > 0 && isBacked, 'W2', `grant of ${granted[1]} beyond own rights`)
      }
      rights.set(entry, left)
    }
  }

  /** Brings the open changes of all entries into one span. */
  private joinSpan(entries: ReadonlySet<EntryRow>): void {
    if (entries.size < 2) return
    const span: ChangeSpan = { members: [], bytes: 0 }
    for (const entry of entries) {
      const change = this.changeOf(entry)
      if (change.span === span) continue
      const joined = change.span ?? { members: [change], bytes: changeBytes(change) }
      for (const member of joined.members) {
        member.span = span
        span.members.push(member)
      }
      span.bytes += joined.bytes
    }
  }

  /** Whether the open generation takes these changes as one span, with `bytes` more than they have. */
  private roomFor(entries: ReadonlySet<EntryRow>, bytes: number): boolean {
    if (this.openObjectBytes > MAX_GENERATION_OBJECT_BYTES) return false
    const spans = new Set<ChangeSpan>()
    let fresh = 0
    let sum = bytes
    for (const entry of entries) {
      const slot = this.table.openSlot.get(entry)
      const change = slot >= 0 ? this.open[slot]! : undefined
      if (!change) fresh += 1
      if (change?.span) spans.add(change.span)
      else sum += changeBytes(change)
    }
    for (const span of spans) sum += span.bytes
    return this.open.length + fresh <= MAX_GENERATION_CHANGES && sum <= MAX_SPAN_BYTES
  }

  pendingObject(entry: EntryRow): ObjectValue | undefined {
    return this.pendingObjects.get(entry)
  }

  /** The oldest generation, which takes no more changes from now on. Empty when there is none. */
  take(): Generation {
    if (this.sealed.length === 0) this.seal()
    return this.sealed.shift() ?? []
  }

  /**
   * The generation that is to be numbered next, which takes no more changes from now on. Long lists of grants in its spans are
   * moved to pages first, in a generation of their own. So the bound of a span holds whatever was lent.
   */
  nextToNumber(): Generation | undefined {
    if (this.sealed.length === 0) this.seal()
    const entries = longLists(this.sealed[0] ?? [], this.table)
    if (entries.length > 0)
      this.sealed.unshift(entries.map((entry) => ({ ...emptyChange(entry), isTouched: true })))
    return this.sealed[0]
  }

  takeToNumber(): Generation {
    this.nextToNumber()
    return this.take()
  }

  /** What is written from now on goes into another generation. */
  seal(): void {
    if (this.open.length === 0) return
    for (const change of this.open) this.table.openSlot.set(change.entry, -1)
    this.sealed.push(this.open)
    this.open = []
    this.openObjectBytes = 0
  }

  /** The table has this generation now: its object values need no longer be looked up here. */
  merged(generation: Generation): void {
    if (this.pendingObjects.size === 0 && this.pendingGrants.size === 0) return
    for (const change of generation) {
      for (const [receiver, amount] of change.granted ?? []) {
        this.addPendingGrant(change.entry, receiver, -amount)
      }
      if (change.object && this.pendingObjects.get(change.entry) === change.object) {
        this.pendingObjects.delete(change.entry)
      }
    }
  }

  /** Takes back what a generation of an earlier run has changed here: it has been numbered elsewhere. */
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
    if (this.open.length >= MAX_GENERATION_CHANGES) this.seal()
    const change = emptyChange(entry)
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
