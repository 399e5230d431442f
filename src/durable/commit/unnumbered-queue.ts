import type { SiloMeshError } from '../../base/model/errors.js'
import type { ReplicaId } from '../../base/model/identity.js'
import type { Tuning } from '../../base/model/tuning.js'
import { cutCells } from '../../state/codec/delta-size.js'
import { CellKind, type ObjectCell } from '../../state/model/cell.js'
import { DELTA_BYTES } from '../../state/model/limits.js'
import { addQuantities } from '../../state/model/quantity.js'
import type { EntryRow } from '../../state/model/rows.js'
import { areNumbered, numberedPart } from '../../state/partition/numbered-marks.js'
import type { Generation } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Withheld } from '../../state/partition/withheld-rights.js'
import type { UnnumberedWrites } from './journal-records.js'
import { asRecord, UnnumberedBuffer } from './unnumbered-buffer.js'
import type { Milestone, WritePosition } from './write-group.js'

/** Returns an id for a new buffer, and the running time until which its marker cells must be kept. */
export type NextId = () => { readonly id: string; readonly expiresAtMs: number }

/** One flush of writes that had no number. */
export interface HeldFlush {
  readonly generation: Generation
  /** Set if this flush is the buffer's last, and reached when it lands. */
  readonly numbered: Milestone<WritePosition> | undefined
}

/** Queues the local writes that await sequence numbers, in the order in which they will be numbered. */
export class UnnumberedQueue {
  private held: UnnumberedBuffer[] = []
  private adopted = 0

  constructor(
    private readonly nextId: NextId,
    private readonly tuning: Tuning,
  ) {}

  /** Whether too many writes from earlier starts are waiting. Only contact with peers can drain them. */
  get isFull(): boolean {
    return this.adopted > this.tuning.heldOfEarlierStarts
  }

  /** Whether anything may get a number once numbering is open. */
  get isWaiting(): boolean {
    return this.held.some(({ isLeft }) => !isLeft)
  }

  isWaitingIn(partition: Partition): boolean {
    return this.of(partition).some(({ isLeft }) => !isLeft)
  }

  /**
   * Takes a generation that is about to be journalled as `replica`. Returns its records and the milestone of its
   * numbering.
   */
  add(partition: Partition, replica: ReplicaId) {
    const taken = partition.takeUnnumbered()
    if (!taken) return undefined
    const { cells, generation } = taken
    let last = this.held.findLast(({ origin }) => origin.partition === partition)
    if (!last?.takes(generation, replica)) {
      last = this.addBuffer({ partition, replica, ...this.nextId(), isAdopted: false })
    }
    const { numbered, origin } = last
    const records = cutCells(cells, DELTA_BYTES).map((run) => asRecord(origin, run))
    last.add(generation)
    return { generation, numbered, records }
  }

  private addBuffer(origin: UnnumberedBuffer['origin']): UnnumberedBuffer {
    const { partition } = origin
    const buffer = new UnnumberedBuffer(origin, this.tuning.heldInOneFlush)
    this.held.push(buffer)
    partition.isHeld ??= (entry) =>
      this.held.some((each) => each.origin.partition === partition && each.has(entry))
    return buffer
  }

  /** What an earlier run had journalled without a number; call before any write of this run. */
  adopt(writes: readonly UnnumberedWrites[], partitions: ReadonlyMap<string, Partition>): void {
    for (const each of writes) this.adoptRecord(partitions.get(each.partition)!, each)
    this.countAdopted()
  }

  private adoptRecord(partition: Partition, { cells, replica }: UnnumberedWrites): void {
    const { table } = partition
    const mark = cells.find((cell): cell is ObjectCell => cell.kind === CellKind.unnumberedRecord)
    const { id, expiresAtMs } = mark ? { id: mark.key, expiresAtMs: mark.value[0] } : this.nextId()
    if (areNumbered(table, id)) return
    // The server may have stopped partway through numbering these writes.
    const isNumbered = numberedPart(table, id)
    const left = cells.filter((cell) => {
      if (cell === mark) return false
      const entry = table.entryFor(cell)
      if (!isNumbered(entry)) return true
      partition.releaseOperation(entry)
      return false
    })
    if (left.length === 0) return
    let held = this.held.findLast(({ origin }) => origin.id === id && origin.partition === partition)
    if (!held) {
      held = this.addBuffer({ partition, replica, id, expiresAtMs, isAdopted: true })
    }
    partition.readoptUnnumbered(left)
    held.add(partition.own.take())
    partition.own.withheld.find ??= (entry) => this.withheld(partition, entry)
    partition.leftTo ??= (entry) =>
      this.of(partition).find((each) => each.isLeft && each.has(entry))?.origin.replica
  }

  /** Returns the provisional withdrawals among the writes that are left to another process. */
  leftWithdrawals(partition: Partition): EntryRow[] {
    return this.of(partition)
      .filter(({ isLeft }) => isLeft)
      .flatMap((held) => held.generation().map(({ entry }) => entry))
      .filter((entry) => partition.table.namespaceOf(entry).kind === CellKind.provisional)
  }

  /** Returns the rights contained in writes that another process may still number. */
  private withheld(partition: Partition, entry: EntryRow): Withheld | undefined {
    if (partition.writtenElsewhere.size === 0) return undefined
    const left = this.of(partition).filter(({ isLeft }) => isLeft)
    const amount = left.map((held) => held.rightsTo(entry)).reduce(addQuantities, 0)
    return amount > 0 ? [left[0]!.origin.replica, amount] : undefined
  }

  /** The next writes of a partition to be numbered; undefined when none wait. */
  take(partition: Partition): HeldFlush | undefined {
    for (const held of this.of(partition)) {
      const { isAdopted, id } = held.origin
      const areKnown = isAdopted && areNumbered(partition.table, id)
      if (held.isLeft && !areKnown) continue
      // A backup that was taken while numbering was held contains writes that the server went on to number. After it has
      // been put back, peers return them as those of the old replica: they count once.
      if (areKnown || (isAdopted && !held.isBegun)) held.dropNumbered()
      const generation = areKnown ? undefined : held.take()
      const isLast = held.size === 0
      if (isLast) this.held.splice(this.held.indexOf(held), 1)
      this.countAdopted()
      if (generation) return { generation, numbered: isLast ? held.numbered : undefined }
    }
    return undefined
  }

  /** Returns a partition's buffered changes, one generation per buffer. */
  generations(partition: Partition): Generation[] {
    return this.of(partition).map((held) => held.generation())
  }

  count(partition: Partition): number {
    return this.of(partition).reduce((count, { size }) => count + size, 0)
  }

  /** See `UnnumberedBuffer.forgetExpired`. */
  *forgetExpired(partition: Partition, nowMs: number): Generator<undefined> {
    for (const held of this.of(partition)) yield* held.forgetExpired(nowMs)
  }

  /** Returns the partitions that still have unnumbered writes journalled by a former incarnation. */
  formerPartitions(): ReadonlySet<Partition> {
    const former = this.held.filter(({ isLeft, origin: { isAdopted, partition, replica } }) => {
      return isAdopted && !isLeft && replica !== partition.ownReplica.replica
    })
    return new Set(former.map(({ origin }) => origin.partition))
  }

  /** For a snapshot: see `UnnumberedBuffer.records`. */
  records(): readonly Iterable<UnnumberedWrites>[] {
    return this.held.map((held) => held.records())
  }

  fail(error: SiloMeshError, final: boolean): void {
    for (const { numbered } of this.held) numbered.fail(error, final)
  }

  private of(partition: Partition): UnnumberedBuffer[] {
    return this.held.filter(({ origin }) => origin.partition === partition)
  }

  private countAdopted(): void {
    const adopted = this.held.filter(({ origin }) => origin.isAdopted)
    this.adopted = adopted.reduce((sum, { size }) => sum + size, 0)
  }
}
