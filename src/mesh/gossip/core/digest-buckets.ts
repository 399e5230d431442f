import {
  expectArray,
  expectBytes,
  expectString,
  expectTuple,
  expectUint,
} from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple, WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { mix } from '../../../base/util/text-hash.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import {
  DIGEST_ROW,
  type DigestRow,
  MAX_PARTITIONS,
  type PartitionRows,
  type ReplicaRow,
  type RowFormat,
} from './messages.js'

/** The hello feature of a server that exchanges digests by buckets, and compares checksums by their hash. 0.10.0 looks for it. */
export const BUCKETS_FEATURE = 'buckets'

/** The three steps of an exchange, after the last of which the digest itself follows. */
export const BucketStep = { offer: 0, hashes: 1, equal: 2 } as const

const ROWS_PER_BUCKET = 8
/** The buckets of all partitions together, beyond the one that each has. */
const MOST_BUCKETS = 4_096
export const HASH_BYTES = 8
/** A row has two independent hashes of 32 bits, which one pass over its replica's name computes. */
const FNV_PRIME = 0x01000193
const GOLDEN_RATIO = 0x9e3779b1

/** One partition's bytes in a message: the hash of each bucket, or whether each bucket is equal. */
export interface PartitionBytes {
  readonly partition: string
  readonly bytes: Uint8Array
}

/**
 * One partition's digest, divided into buckets by replica. Two servers of a large mesh agree in nearly all rows, so the
 * receiver of a digest first sends a hash of each bucket, and gets only the rows of the buckets that differ.
 */
export class Buckets<Row extends ReplicaRow = DigestRow> {
  readonly hashes: Uint8Array
  /** The bucket of each row. */
  private readonly places: Uint16Array

  constructor(
    private readonly rows: readonly Row[],
    format: RowFormat<Row>,
    readonly count: number,
  ) {
    const sums = new Int32Array(2 * count)
    this.places = new Uint16Array(rows.length)
    for (let position = 0; position < rows.length; position++) {
      const row = rows[position]!
      const { replica, sequence } = row
      const extra = format.extraOf(row)
      let name = 0
      let other = 0
      for (let at = 0; at < replica.length; at++) {
        const code = replica.charCodeAt(at)
        name = Math.imul(name ^ code, FNV_PRIME)
        other = Math.imul(other + code, GOLDEN_RATIO) ^ (other >>> 15)
      }
      const place = (mix(name) >>> 0) % count
      this.places[position] = place
      sums[2 * place]! += withNumber(withNumber(name, sequence), extra)
      sums[2 * place + 1]! += withNumber(withNumber(other, extra), sequence)
    }
    this.hashes = new Uint8Array(HASH_BYTES * count)
    const view = new DataView(this.hashes.buffer)
    for (const [position, sum] of sums.entries()) view.setInt32(4 * position, sum)
  }

  /** Returns a byte for each bucket, which is 1 where the other server's hash is the same. */
  compare(hashes: Uint8Array): Uint8Array {
    const equal = new Uint8Array(this.count).fill(1)
    for (let at = 0; at < hashes.length; at++)
      if (hashes[at] !== this.hashes[at]) equal[Math.floor(at / HASH_BYTES)] = 0
    return equal
  }

  rowsWhere(equal: Uint8Array, value: 0 | 1): Row[] {
    return this.rows.filter((_, position) => equal[this.places[position]!] === value)
  }
}

/** Divides the digest of the receiver, by partition. */
export function bucketsOf(digest: readonly PartitionRows<DigestRow>[]): Map<string, Buckets> {
  const total = digest.reduce((sum, { rows }) => sum + rows.length, 0)
  const rowsPerBucket = Math.max(ROWS_PER_BUCKET, total / MOST_BUCKETS)
  return new Map(
    digest.map(({ partition, rows }) => [
      partition,
      new Buckets(rows, DIGEST_ROW, Math.max(1, Math.floor(rows.length / rowsPerBucket))),
    ]),
  )
}

/** Splits the digest of the sender into the buckets that the receiver has too, and the rows that must be sent. */
export function withoutEqualBuckets(
  digest: readonly PartitionRows<DigestRow>[],
  theirs: readonly PartitionBytes[],
) {
  const hashesOf = new Map(theirs.map(({ bytes, partition }) => [partition, bytes]))
  const equal: PartitionBytes[] = []
  const rest = digest.map(({ partition, rows }): PartitionRows<DigestRow> => {
    const hashes = hashesOf.get(partition)
    // The receiver ignores the rows of a partition that it does not host.
    if (hashes === undefined) return { partition, rows: [] }
    if (hashes.length === 0 || hashes.length % HASH_BYTES !== 0)
      throw new FrameError('buckets: not a list of hashes')
    const buckets = new Buckets(rows, DIGEST_ROW, hashes.length / HASH_BYTES)
    const bytes = buckets.compare(hashes)
    equal.push({ partition, bytes })
    return { partition, rows: buckets.rowsWhere(bytes, 0) }
  })
  return { equal, rest }
}

export function bucketsToTuple(step: number, partitions: readonly PartitionBytes[]): WireTuple {
  return [MessageType.buckets, step, partitions.map(({ bytes, partition }) => [partition, bytes])]
}

/** @throws FrameError */
export function bucketsFromTuple(tuple: WireTuple): { step: number; partitions: PartitionBytes[] } {
  const fields = expectTuple(tuple, 3, 'buckets')
  return {
    step: expectUint(fields[1], 'buckets.step', BucketStep.equal),
    partitions: expectArray(fields[2], MAX_PARTITIONS, 'buckets.partitions').map(partitionFromValue),
  }
}

function partitionFromValue(value: WireValue): PartitionBytes {
  const [partition, bytes] = expectTuple(value, 2, 'buckets.partition')
  return {
    partition: expectString(partition, MAX_PARTITION_LENGTH, 'buckets.partition'),
    bytes: expectBytes(bytes, MOST_BUCKETS * HASH_BYTES, 'buckets.bytes'),
  }
}

function withNumber(hash: number, number: number): number {
  return mix(mix(hash ^ number) + Math.floor(number / 2 ** 32))
}
