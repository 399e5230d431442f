/** Writes the tallies of this server's sessions, which tally-cells.ts describes (invariant U19). */

import type { RandomSource } from '../../base/ports/environment.js'
import { CellKind, type ObjectValue } from '../../state/model/cell.js'
import { addQuantities, subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import { SHARED_PARTITION, worldOfPartition } from '../commit/partitions.js'
import { MAX_MARKS, type Mark } from './scope-marks.js'
import type { ScopedChange, ScopedOperation } from './scoped-operation.js'
import {
  HEADER,
  headersIn,
  namespaceOf,
  type TalliedSum,
  tagOf,
  talliesIn,
  tallyToValue,
} from './tally-cells.js'

const DAY_MS = 24 * 60 * 60 * 1000
/** The running time for which a tally waits for its save to be loaded. */
const TALLY_KEPT_MS = 180 * DAY_MS
const RANDOM_KEY_BYTES = 6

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

/** A cell that is reused once its marks are gone, because no cell can be removed before it expires. */
interface Slot {
  readonly pool: Pool
  readonly key: string
  sums: TalliedSum[]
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
}

interface SlotsOfScope {
  readonly all: Set<Slot>
  /** The slot that takes the next move, by partition, container, storage and item. */
  readonly open: Map<string, Slot>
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
    // All saves of a game in another process share one mark, so each of its operations needs a sum of its own.
    const isRemote = this.log.keptMarks(operation.scopes[0]!).at(-1)?.stage !== undefined
    return this.add(operation, isRemote ? operation.number : 0, ({ deposited, withdrawn }) =>
      subtractQuantities(withdrawn, deposited),
    )
  }

  /** The cells to write with its undo, which for a single deposit may be that of a `part`. */
  ofUndo(operation: ScopedOperation, part: Quantity): OwnWrite[] {
    const [first, second] = operation.changes
    const isSingleDeposit = second === undefined && first!.withdrawn === 0
    return this.add(operation, 0, ({ deposited, withdrawn }) =>
      isSingleDeposit ? part : subtractQuantities(deposited, withdrawn),
    )
  }

  marksChanged(scope: string): void {
    const slots = this.used.get(scope)
    if (!slots) return
    const marks = this.log.keptMarks(scope)
    const isNeeded = ({ operation, tag }: TalliedSum) =>
      marks.some((mark) => this.tagOf(mark) === tag && (operation === 0 || operation >= mark.at))
    for (const slot of slots.all) {
      slot.sums = slot.sums.filter(isNeeded)
      if (slot.sums.length > 0) continue
      slots.all.delete(slot)
      slot.pool.free.push(slot)
    }
    for (const [name, slot] of slots.open) if (!slots.all.has(slot)) slots.open.delete(name)
    if (slots.all.size === 0) this.used.delete(scope)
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
    { by, changes, number, partition: name, scopes }: ScopedOperation,
    operation: number,
    gainOf: (change: ScopedChange) => Quantity,
  ): OwnWrite[] {
    const scope = scopes[0]!
    const partition = this.ports.partition(name)
    const lacking = this.log.keptMarks(scope).filter(({ at, kind }) => at <= number && kind !== 'manual')
    if (!partition || lacking.length === 0) return []
    this.announce(worldOfPartition(name))
    const pool = this.poolOf(partition)
    const expiresAtMs = this.expiry()
    return changes.map((change) => {
      const { item, storage } = change
      const room = operation === 0 ? 0 : lacking.length
      const { key, sums } = this.slotFor(pool, scope, `${name}\n${by ?? ''}\n${storage}\n${item}`, room)
      const gain = gainOf(change)
      for (const mark of lacking) {
        const tag = this.tagOf(mark)
        const sum = sums.find((each) => each.tag === tag && each.operation === operation)
        if (sum) sum.gain = addQuantities(sum.gain, gain)
        else sums.push({ tag, operation, gain })
      }
      const object = tallyToValue({ by: by === scope || (by ?? null), storage, item, sums }, expiresAtMs)
      return { entry: entryOf(pool, key), object }
    })
  }

  /** Tallies add up, so a slot that lacks `room` for further sums is simply followed by another. */
  private slotFor(pool: Pool, scope: string, name: string, room: number): Slot {
    const open = this.used.get(scope)?.open.get(name)
    if (open?.pool === pool && (room === 0 || open.sums.length + room <= MAX_MARKS / 2)) return open
    const slot = pool.free.pop() ?? { pool, key: this.newKey(pool), sums: [] }
    this.use(scope, slot).open.set(name, slot)
    return slot
  }

  private use(scope: string, slot: Slot): SlotsOfScope {
    const slots = this.used.get(scope) ?? { all: new Set<Slot>(), open: new Map<string, Slot>() }
    slots.all.add(slot)
    this.used.set(scope, slots)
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
      pool = { partition, replica, namespace: namespaceOf(partition), free: [], fresh: new Set(), size: 0 }
      this.pools.set(partition, pool)
    }
    if (pool.fresh && this.ports.isCertain()) this.adopt(pool, pool.fresh)
    return pool
  }

  /** Takes over the slots of earlier runs. Those whose marks are still kept only have to stay as they are. */
  private adopt(pool: Pool, fresh: ReadonlySet<string>): void {
    const { log } = this
    const scopes = new Map(
      log.unreconciled().flatMap((scope) => log.keptMarks(scope).map((mark) => [this.tagOf(mark), scope])),
    )
    pool.fresh = undefined
    for (const { key, tally } of talliesIn(pool.partition, (namespace) => namespace === pool.namespace)) {
      if (fresh.has(key)) continue
      if (!key.startsWith('.')) pool.size = Math.max(pool.size, Number.parseInt(key, 36) + 1)
      const slot = { pool, key, sums: tally?.sums.filter(({ tag }) => scopes.has(tag)) ?? [] }
      if (slot.sums[0]) this.use(scopes.get(slot.sums[0].tag)!, slot)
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

function entryOf({ namespace, partition: { table } }: Pool, key: string): EntryRow {
  return table.entry(table.namespace(CellKind.tally, namespace), key)
}
