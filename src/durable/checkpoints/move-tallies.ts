/** Writes the tallies of this server's sessions, which tally-cells.ts describes (invariant U19). */

import type { WireValue } from '../../base/codec/wire-value.js'
import type { RandomSource } from '../../base/ports/environment.js'
import { valueBytes } from '../../state/codec/delta-size.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Generation, OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import { SHARED_PARTITION, worldOfPartition } from '../commit/partitions.js'
import { MAX_MARKS, type Mark } from './scope-marks.js'
import type { ScopedChange, ScopedOperation } from './scoped-operation.js'
import {
  HEADER,
  headersIn,
  type MoveTally,
  namespaceOf,
  renamedSlot,
  slotsIn,
  TALLY_KEPT_MS,
  type TalliedSum,
  tagOf,
  tallyToWire,
} from './tally-cells.js'

const DAY_MS = 24 * 60 * 60 * 1000
const RANDOM_KEY_BYTES = 6
/** A move sends its whole slot, so a slot takes no further tally once it has this many, or this many characters in their names. */
const SHARED_SLOT = { tallies: 16, characters: 1_536 } as const

export interface TallyPorts {
  readonly serverId: string
  readonly random: RandomSource
  readonly partition: (name: string) => Partition | undefined
  readonly runningMs: () => number
  /** Whether this directory is known to be the server's newest, so that the cells of its earlier runs may be overwritten. */
  readonly isCertain: () => boolean
  /** Has the journal take a write that belongs to no move. */
  readonly wrote: (partition: Partition) => void
}

interface TalliedLog {
  keptMarks(scope: string): readonly Mark[]
  unreconciled(): readonly string[]
}

type TallyName = Omit<MoveTally, 'sums'>

interface KeptTally extends MoveTally {
  readonly slot: Slot
  readonly sums: TalliedSum[]
  /** Its position in the slot's value, and its share of the bytes. */
  readonly at: number
  bytes: number
}

/** A cell with tallies of one scope. It is reused once their marks are gone, because no cell can be removed before it expires. */
interface Slot {
  readonly pool: Pool
  readonly key: string
  tallies: KeptTally[]
  /** The cell's value and its size, which are kept up to date so that a move need not visit the other tallies. */
  value: WireValue[]
  bytes: number
}

/** The slots of one replica in one partition. There are as many as were ever needed at once. */
interface Pool {
  readonly partition: Partition
  readonly replica: string
  readonly namespace: string
  readonly free: Slot[]
  /** The keys of this run's slots, until those of earlier runs are adopted. */
  fresh: Set<string> | undefined
  size: number
  /** The slot that each scope has taken last within one generation of writes. */
  newest?: { readonly generation: Generation; readonly slots: Map<SlotsOfScope, Slot> }
}

interface SlotsOfScope {
  readonly all: Set<Slot>
  /** The tallies that take further moves, by container and then by item and operation id. */
  readonly open: Map<MoveTally['by'], Map<string, KeptTally[]>>
}

interface WrittenHeader {
  readonly pool: Pool
  readonly worlds: Set<string>
  readonly atMs: number
  /** Set once a peer holds it. */
  isConfirmed: boolean
}

export class MoveTallies {
  /** A slot returns to its pool when the scope keeps none of its marks, and a scope goes with its last slot. */
  private readonly used = new Map<string, SlotsOfScope>()
  private readonly pools = new WeakMap<Partition, Pool>()
  private readonly tags = new WeakMap<Mark, number>()
  private header: WrittenHeader | undefined

  constructor(
    private readonly log: TalliedLog,
    private readonly ports: TallyPorts,
  ) {}

  get unconfirmedHeader(): Pick<WrittenHeader, 'isConfirmed'> | undefined {
    return this.header?.isConfirmed === false ? this.header : undefined
  }

  /** Tells the mesh that a mark which no tally names has no move after it. The header lists a world before its first tally. */
  announce(world?: string): void {
    const { partition, runningMs, serverId } = this.ports
    const pool = this.poolOf(partition(SHARED_PARTITION)!)
    const known = this.header?.pool === pool ? this.header : undefined
    const atMs = runningMs()
    if (known && atMs - known.atMs < DAY_MS && (world === undefined || known.worlds.has(world))) return
    const own = known
      ? []
      : [...headersIn(pool.partition)].filter(({ namespace }) => namespace === pool.namespace)
    const worlds = known?.worlds ?? new Set(own.flatMap((each) => each.worlds))
    if (world !== undefined) worlds.add(world)
    this.header = { pool, worlds, atMs, isConfirmed: false }
    this.writeAlone(pool, HEADER, [this.expiry(), serverId, ...worlds])
  }

  /** The cells to write with an operation. */
  ofOperation(operation: ScopedOperation): OwnWrite[] {
    return this.add(operation, true, ({ deposited, withdrawn }) => subtractQuantities(withdrawn, deposited))
  }

  /** The cells to write with its undo, which for a single deposit may be that of a `part`. */
  ofUndo(operation: ScopedOperation, part: Quantity): OwnWrite[] {
    const [first, second] = operation.changes
    const isSingleDeposit = second === undefined && first!.withdrawn === 0
    return this.add(operation, false, ({ deposited, withdrawn }) =>
      isSingleDeposit ? part : subtractQuantities(deposited, withdrawn),
    )
  }

  marksChanged(scope: string): void {
    const slots = this.used.get(scope)
    if (!slots) return
    const marks = this.log.keptMarks(scope)
    const isNeeded = ({ operation, tag }: TalliedSum) =>
      marks.some((mark) => this.tagOf(mark) === tag && (operation === 0 || operation >= mark.at))
    slots.open.clear()
    for (const slot of slots.all) {
      refill(slot, slot.tallies, isNeeded)
      for (const tally of slot.tallies) alike(slots, tally).push(tally)
      if (slot.tallies.length > 0) continue
      slots.all.delete(slot)
      slot.pool.free.push(slot)
    }
    if (slots.all.size === 0) this.used.delete(scope)
  }

  /**
   * Rewrites this replica's slots, inherited ones included, to the present keys of renamed items. The rename may be ended long
   * before their saves are loaded. Call it only if `isCertain`.
   */
  followRenames(partition: Partition, current: (item: string) => string): void {
    const pool = this.poolOf(partition)
    for (const [scope, slots] of this.used) {
      const isRenamed = (slot: Slot) =>
        slot.pool === pool && slot.tallies.some(({ item }) => current(item) !== item)
      const outdated = [...slots.all].filter(isRenamed)
      for (const slot of outdated)
        refill(
          slot,
          slot.tallies.map((tally) => ({ ...tally, item: current(tally.item) })),
          () => true,
        )
      if (outdated.length > 0) this.marksChanged(scope)
    }
    for (const { entry } of [...slotsIn(partition, () => true)]) {
      const value = renamedSlot(partition, entry, current)
      if (value === undefined) continue
      partition.own.setObject(entry, value)
      this.ports.wrote(partition)
    }
  }

  /** Empties the cells that nothing needs, before a stop without return. An heir would otherwise keep them for half a year. */
  clearUnused(partitions: Iterable<Partition>): void {
    for (const partition of partitions) {
      if (partition.takes !== 'everything') continue
      const pool = this.poolOf(partition)
      for (const { key } of pool.free) this.writeAlone(pool, key, [this.expiry()])
    }
    if (this.header && this.log.unreconciled().length === 0)
      this.writeAlone(this.header.pool, HEADER, [this.expiry()])
    this.header = undefined
  }

  private add(
    { by, changes, isCompensation, number, operationId, partition: name, scopes, storage }: ScopedOperation,
    isMove: boolean,
    gainOf: (change: ScopedChange) => Quantity,
  ): OwnWrite[] {
    const scope = scopes[0]!
    const partition = this.ports.partition(name)
    const marks = this.log.keptMarks(scope)
    const lacking = marks.filter(({ at, kind }) => at <= number && kind !== 'manual')
    if (!partition || lacking.length === 0) return []
    // All saves of a game in another process share one mark, so each of its operations needs a sum of its own.
    const operation = isMove && marks.at(-1)!.stage !== undefined ? number : 0
    this.announce(worldOfPartition(name))
    const pool = this.poolOf(partition)
    const slots = this.slotsOf(scope)
    const container = by === scope || (by ?? null)
    // A compensation has the id of its withdrawal, which the save may well contain.
    const named = operationId === undefined || isCompensation ? null : ([storage, operationId] as const)
    const changed: Slot[] = []
    for (const change of changes) {
      const subject = { by: container, storage: change.storage, item: change.item, named }
      const tally = this.tallyFor(pool, slots, subject, operation === 0 ? 0 : lacking.length)
      const gain = gainOf(change)
      for (const mark of lacking) {
        const tag = this.tagOf(mark)
        const sum = tally.sums.find((each) => each.tag === tag && each.operation === operation)
        if (sum) sum.gain = addQuantities(sum.gain, gain)
        else tally.sums.push({ tag, operation, gain })
      }
      restate(tally)
      if (!changed.includes(tally.slot)) changed.push(tally.slot)
    }
    const expiresAtMs = this.expiry()
    return changed.map(({ bytes, key, value }) => ({
      entry: entryOf(pool, key),
      object: value.with(0, expiresAtMs) as unknown as ObjectValue,
      objectBytes: bytes,
    }))
  }

  /** Tallies add up, so one that lacks `room` for further sums is simply followed by another. */
  private tallyFor(pool: Pool, slots: SlotsOfScope, name: TallyName, room: number): KeptTally {
    const candidates = alike(slots, name)
    const open = candidates.findLast(({ slot, storage }) => slot.pool === pool && storage === name.storage)
    if (open && (room === 0 || open.sums.length + room <= MAX_MARKS / 2)) return open
    const tally = keep(this.slotFor(pool, slots), name, [])
    candidates.push(tally)
    return tally
  }

  /**
   * Tallies that begin in the same commit share a slot. The hoppers of a chunk go on moving together, and then cost one cell
   * between them, whereas a machine with a pace of its own is not sent along with others.
   */
  private slotFor(pool: Pool, slots: SlotsOfScope): Slot {
    const generation = pool.partition.own.openGeneration
    if (pool.newest?.generation !== generation) pool.newest = { generation, slots: new Map() }
    const newest = pool.newest.slots.get(slots)
    if (newest && slots.all.has(newest) && hasRoom(newest)) return newest
    const slot = pool.free.pop() ?? { pool, key: this.newKey(pool), ...emptyContents() }
    slots.all.add(slot)
    pool.newest.slots.set(slots, slot)
    return slot
  }

  private slotsOf(scope: string): SlotsOfScope {
    let slots = this.used.get(scope)
    if (!slots) {
      slots = { all: new Set(), open: new Map() }
      this.used.set(scope, slots)
    }
    return slots
  }

  private newKey(pool: Pool): string {
    if (!pool.fresh) return (pool.size++).toString(36)
    // An older copy of a directory does not know which keys its replica has used since.
    const key = `.${Buffer.from(this.ports.random.bytes(RANDOM_KEY_BYTES)).toString('base64url')}`
    pool.fresh.add(key)
    return key
  }

  /** A new incarnation begins with an empty pool, since the cells of its predecessor must stay as they are. */
  private poolOf(partition: Partition): Pool {
    const { replica } = partition.ownReplica
    let pool = this.pools.get(partition)
    if (pool?.replica !== replica) {
      pool = { partition, replica, namespace: namespaceOf(replica), free: [], fresh: new Set(), size: 0 }
      this.pools.set(partition, pool)
    }
    if (pool.fresh && this.ports.isCertain()) this.adopt(pool, pool.fresh)
    return pool
  }

  /** Takes over the slots of earlier runs. Those whose marks are still kept remain with their scopes. */
  private adopt(pool: Pool, fresh: ReadonlySet<string>): void {
    const { log } = this
    const scopes = new Map(
      log.unreconciled().flatMap((scope) => log.keptMarks(scope).map((mark) => [this.tagOf(mark), scope])),
    )
    pool.fresh = undefined
    for (const { key, tallies } of slotsIn(pool.partition, (namespace) => namespace === pool.namespace)) {
      if (fresh.has(key)) continue
      if (!key.startsWith('.')) pool.size = Math.max(pool.size, Number.parseInt(key, 36) + 1)
      const slot: Slot = { pool, key, ...emptyContents() }
      refill(slot, tallies, ({ tag }) => scopes.has(tag))
      const [first] = slot.tallies
      if (first) this.slotsOf(scopes.get(first.sums[0]!.tag)!).all.add(slot)
      else pool.free.push(slot)
    }
  }

  private writeAlone(pool: Pool, key: string, value: ObjectValue): void {
    pool.partition.own.setObject(entryOf(pool, key), value)
    this.ports.wrote(pool.partition)
  }

  private expiry(): number {
    return Math.ceil(this.ports.runningMs()) + TALLY_KEPT_MS
  }

  private tagOf(mark: Mark): number {
    const tag = this.tags.get(mark) ?? tagOf(mark.text)
    this.tags.set(mark, tag)
    return tag
  }
}

function emptyContents(): Pick<Slot, 'bytes' | 'tallies' | 'value'> {
  const value = [0]
  return { tallies: [], value, bytes: valueBytes(value) }
}

/** Leaves a slot with those sums of the tallies that are still needed. */
function refill(slot: Slot, tallies: readonly MoveTally[], isNeeded: (sum: TalliedSum) => boolean): void {
  Object.assign(slot, emptyContents())
  for (const tally of tallies) {
    const sums = tally.sums.filter(isNeeded)
    if (sums.length > 0) restate(keep(slot, tally, sums))
  }
}

function keep(slot: Slot, { by, item, named, storage }: TallyName, sums: TalliedSum[]): KeptTally {
  const tally = { by, storage, item, named, sums, slot, at: slot.tallies.length + 1, bytes: 0 }
  slot.tallies.push(tally)
  return tally
}

/** Enters the present sums of a tally into the value of its slot. */
function restate(tally: KeptTally): void {
  const { at, slot } = tally
  slot.value[at] = tallyToWire(tally, at > 1 ? slot.tallies[0] : undefined)
  const bytes = valueBytes(slot.value[at])
  slot.bytes += bytes - tally.bytes
  tally.bytes = bytes
}

/** The open tallies of the same container, item and operation id. */
function alike({ open }: SlotsOfScope, { by, item, named }: TallyName): KeptTally[] {
  const items = open.get(by) ?? open.set(by, new Map()).get(by)!
  const key = named ? [item, ...named].join('\n') : item
  return items.get(key) ?? items.set(key, []).get(key)!
}

function hasRoom({ tallies }: Slot): boolean {
  let characters = 0
  for (const { by, item, named, storage } of tallies) characters += `${by}${storage}${item}${named}`.length
  return tallies.length < SHARED_SLOT.tallies && characters < SHARED_SLOT.characters
}

function entryOf({ namespace, partition: { table } }: Pool, key: string): EntryRow {
  return table.entry(table.namespace(CellKind.tally, namespace), key)
}
