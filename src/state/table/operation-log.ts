import { CellKind, type ObjectCell } from '../model/cell.js'
import type { ReplicaIndex } from '../model/rows.js'
import { operationHash } from './hash.js'
import { HashSlots, NO_SLOT } from './hash-slots.js'
import {
  isRemoved,
  isUsual,
  RECORD_UNIT,
  type RecordBase,
  RecordCodec,
  recordBytes,
  type UsualValue,
} from './operation-record.js'
import { SharedTexts } from './shared-texts.js'
import type { StorageNames } from './storage-names.js'

/** A record's position is the number of its chunk (19 bits) and its start in units (12 bits). */
const START_BITS = 12
const START_MASK = (1 << START_BITS) - 1
const MAX_CHUNKS = 2 ** (31 - START_BITS) - 1
const CHUNK_BYTES = RECORD_UNIT << START_BITS

/** Consecutive records of one replica. */
export interface OperationChunk {
  readonly replica: ReplicaIndex
  readonly firstNumber: number
  /** No record here may be dropped before this time. */
  earliestMs: number
  /** Whether some record's id already had a cell of another replica when it was added. */
  readonly hasRivals: boolean
}

interface Chunk extends OperationChunk, RecordBase {
  readonly index: number
  bytes: Buffer
  length: number
  lastNumber: number
  /** The records that have not been removed. */
  live: number
  hasRivals: boolean
}

/** An operation cell as the log returns it. `position` is valid until the cell is overwritten or removed. */
export interface StoredOperation {
  readonly cell: ObjectCell
  readonly replica: ReplicaIndex
  /** How many numbers after the cell's own still belong to its batch. */
  readonly batchRest: number
  readonly position: number
}

const NONE: readonly StoredOperation[] = []

/**
 * The operation cells of a partition. A mesh keeps millions of them for a day, and nearly all are written once and never
 * read, so they are not rows of the table. Each replica's cells are packed records (see operation-record.ts) in the order
 * of their numbers, which is the order in which deltas read them and in which they expire. A hash index leads from an id
 * to the record of each replica. All of it lies outside the heap.
 */
export class OperationLog {
  readonly slots = new HashSlots()
  private readonly chunks: (Chunk | undefined)[] = []
  private readonly freeChunks: number[] = []
  /**
   * Each replica's chunks in ascending order. A chunk is removed when all of its ids have expired, and `MAX_OPERATION_IDS`
   * bounds the ids.
   */
  private readonly byReplica = new Map<ReplicaIndex, Chunk[]>()
  /** The cells that no record can express, by position. Each is removed with its record. */
  private readonly unusual = new Map<number, Pick<ObjectCell, 'value' | 'keepUntilMs'>>()
  private readonly codec = new RecordCodec(new SharedTexts())
  size = 0

  constructor(private readonly storages: StorageNames) {}

  /** Whether 6 of the 8 GiB that the log can address are in use. */
  get isNearlyFull(): boolean {
    return this.chunks.length - this.freeChunks.length >= 0.75 * MAX_CHUNKS
  }

  /** Returns the cells of all replicas under an id. */
  find(storage: string, id: string, hash = operationHash(storage, id)): readonly StoredOperation[] {
    const { slots } = this
    let found = NONE
    for (let slot = slots.first(hash); slot !== NO_SLOT; slot = slots.next(hash, slot)) {
      const stored = this.read(slots.valueAt(hash, slot))
      if (stored.cell.key === id && stored.cell.namespace === storage) found = [...found, stored]
    }
    return found
  }

  /**
   * Stores a cell whose number is above all of its replica's, in place of that replica's earlier cell under the id.
   * Returns whether another replica has a cell under the id too.
   */
  set(replica: ReplicaIndex, cell: ObjectCell, batchRest: number, hash: number): boolean {
    const { key: id, number } = cell
    let hasRival = false
    for (const stored of this.find(cell.namespace, id, hash)) {
      if (stored.replica === replica) this.remove(stored)
      else hasRival = true
    }
    const value = cell.keepUntilMs === undefined && isUsual(cell.value) ? cell.value : undefined
    const namespace = this.storages.of(cell.namespace)
    const chunk = this.chunkWithRoom(replica, cell, value)
    const position = (chunk.index << START_BITS) | (chunk.length / RECORD_UNIT)
    chunk.length = this.codec.write(
      chunk.bytes,
      chunk.length,
      chunk,
      { number, batchRest, namespace, id },
      value,
    )
    chunk.lastNumber = number
    chunk.live += 1
    chunk.earliestMs = Math.min(chunk.earliestMs, keptUntilMs(cell))
    chunk.hasRivals ||= hasRival
    if (!value) {
      const { keepUntilMs } = cell
      this.unusual.set(
        position,
        keepUntilMs === undefined ? { value: cell.value } : { value: cell.value, keepUntilMs },
      )
    }
    this.slots.add(hash, position)
    this.size += 1
    return hasRival
  }

  remove({ cell, position }: StoredOperation): void {
    const chunk = this.chunks[position >>> START_BITS]!
    this.slots.remove(operationHash(cell.namespace, cell.key), position)
    this.codec.remove(chunk.bytes, startOf(position))
    this.unusual.delete(position)
    this.size -= 1
    if (--chunk.live > 0) return
    const chunks = this.byReplica.get(chunk.replica)!
    chunks.splice(chunks.indexOf(chunk), 1)
    if (chunks.length === 0) this.byReplica.delete(chunk.replica)
    this.chunks[chunk.index] = undefined
    this.freeChunks.push(chunk.index)
  }

  /** Yields a replica's cells above `number` in ascending order. Cells may come and go meanwhile. */
  *after(replica: ReplicaIndex, number: number): Generator<StoredOperation, undefined> {
    for (let above = number; ; ) {
      const chunks = this.byReplica.get(replica) ?? []
      const chunk = chunks[firstAbove(chunks, above)]
      if (!chunk) return
      yield* this.cellsOf(chunk, above)
      above = chunk.lastNumber
    }
  }

  /** Yields every chunk that stays while it runs. */
  *allChunks(): IterableIterator<OperationChunk> {
    for (const chunk of this.chunks) if (chunk) yield chunk
  }

  /** Yields the cells of a chunk, which are a few hundred at most, in ascending order. Cells may come and go meanwhile. */
  *cellsOf(given: OperationChunk, above = 0): Generator<StoredOperation, undefined> {
    const chunk = given as Chunk
    for (let start = 0; start < chunk.length; start += recordBytes(chunk.bytes, start)) {
      if (isRemoved(chunk.bytes, start) || this.codec.numberAt(chunk.bytes, start, chunk) <= above) continue
      yield this.read((chunk.index << START_BITS) | (start / RECORD_UNIT))
    }
  }

  private read(position: number): StoredOperation {
    const chunk = this.chunks[position >>> START_BITS]!
    const {
      batchRest,
      id: key,
      namespace: index,
      number,
      value,
    } = this.codec.read(chunk.bytes, startOf(position), chunk)
    const namespace = this.storages.nameOf(index)
    const kind = CellKind.operation
    const cell = value
      ? { kind, number, namespace, key, value }
      : { kind, number, namespace, key, ...this.unusual.get(position)! }
    return { cell, replica: chunk.replica, batchRest, position }
  }

  private chunkWithRoom(replica: ReplicaIndex, cell: ObjectCell, value: UsualValue | undefined): Chunk {
    const needed = RecordCodec.mostBytes(cell.key, value)
    const last = this.byReplica.get(replica)?.at(-1)
    if (!last || last.length + needed > CHUNK_BYTES)
      return this.addChunk(replica, cell.number, value, last ? Math.max(CHUNK_BYTES, needed) : needed)
    // A replica's first chunk begins small and grows, because most replicas write few ids in most partitions.
    if (last.length + needed > last.bytes.length) {
      const larger = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, 2 * (last.length + needed)))
      last.bytes.copy(larger)
      last.bytes = larger
    }
    return last
  }

  private addChunk(
    replica: ReplicaIndex,
    number: number,
    value: UsualValue | undefined,
    bytes: number,
  ): Chunk {
    const index = this.freeChunks.pop() ?? this.chunks.length
    if (index >= MAX_CHUNKS) throw new RangeError('the log of operation ids is full')
    const chunk: Chunk = {
      index,
      replica,
      bytes: Buffer.allocUnsafeSlow(bytes),
      length: 0,
      live: 0,
      firstNumber: number,
      lastNumber: number,
      baseExpiryMs: value?.[0] ?? 0,
      baseMadeAtMs: value?.[5] ?? 0,
      earliestMs: Number.POSITIVE_INFINITY,
      hasRivals: false,
    }
    this.chunks[index] = chunk
    const chunks = this.byReplica.get(replica) ?? []
    this.byReplica.set(replica, chunks)
    chunks.push(chunk)
    return chunk
  }
}

/** Returns when an operation cell may be dropped, in its writer's running time. Infinity means never. */
export function keptUntilMs({ keepUntilMs, value }: ObjectCell): number {
  return (keepUntilMs ?? value[0]) || Number.POSITIVE_INFINITY
}

function startOf(position: number): number {
  return (position & START_MASK) * RECORD_UNIT
}

/** Returns the position of the first chunk whose last number is above `number`. */
function firstAbove(chunks: readonly Chunk[], number: number): number {
  let low = 0
  let high = chunks.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (chunks[middle]!.lastNumber <= number) low = middle + 1
    else high = middle
  }
  return low
}
