/**
 * Keeps the digest of a finished file beside it, so that the first search after a start need not read the whole ledger. It is
 * only a cache: one that is missing, torn or of another file is built again.
 */
import { crc32 } from 'node:zlib'
import { FileNotFoundError } from '../../base/model/errors.js'
import { SegmentDigest } from './segment-digest.js'
import { type Segment, type SeriesPlace, segmentPath } from './segments.js'

/** Changes with the blocks' layout, and with the terms or hashes of their filters. */
const DIGEST_VERSION = 3
const HEADER_BYTES = 12

export function digestPath({ directory, series }: SeriesPlace, number: number): string {
  return segmentPath(directory, number, series).replace(/ndjson$/, 'digest')
}

/** @throws DiskError */
export async function writeDigest(
  place: SeriesPlace,
  segment: Segment,
  digest: SegmentDigest,
): Promise<void> {
  const bytes = Buffer.concat([Buffer.alloc(HEADER_BYTES), digest.encode()])
  bytes.writeUInt32LE(DIGEST_VERSION, 4)
  bytes.writeUInt32LE(segment.bytes, 8)
  bytes.writeUInt32LE(crc32(bytes.subarray(4)), 0)
  const file = await place.disk.openAppend(digestPath(place, segment.number))
  try {
    if (file.size > 0) await file.truncate(0)
    await file.append([bytes], { durable: false })
  } finally {
    await file.close()
  }
}

/** @throws DiskError */
export async function readDigest(place: SeriesPlace, segment: Segment): Promise<SegmentDigest | undefined> {
  const file = await place.disk.openRead(digestPath(place, segment.number)).catch(unlessMissing)
  if (!file) return undefined
  const read = await file.read(0, file.size).finally(() => file.close())
  const bytes = Buffer.from(read.buffer, read.byteOffset, read.length)
  if (bytes.length < HEADER_BYTES || bytes.readUInt32LE(0) !== crc32(bytes.subarray(4))) return undefined
  if (bytes.readUInt32LE(4) !== DIGEST_VERSION || bytes.readUInt32LE(8) !== segment.bytes) return undefined
  return SegmentDigest.decode(bytes.subarray(HEADER_BYTES))
}

/** @throws DiskError */
export async function removeDigest(place: SeriesPlace, number: number): Promise<void> {
  await place.disk.remove(digestPath(place, number)).catch(unlessMissing)
}

function unlessMissing(error: unknown): undefined {
  if (!(error instanceof FileNotFoundError)) throw error
}
