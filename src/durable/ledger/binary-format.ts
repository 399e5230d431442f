/**
 * Reads the binary ledger files (`ledger-*.log`) that preceded NDJSON. A file has a 16-byte header, which is a magic
 * and its creation time as a double, followed by frames, little endian:
 *
 *      0  u32 mark
 *      4  u32 crc32 of bytes 8..end
 *      8  u32 payload length
 *     12  payload: the CBOR array [1, entries], or [2] after a clean stop
 */
import { crc32 } from 'node:zlib'
import { expectArray, expectBigint, expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import type { LedgerEntry } from './entry.js'

const MAGIC = 'SILOLDG1'
const HEADER_BYTES = 16
const MARK = Buffer.from([0x46, 0x4c, 0x4d, 0x53])
const FRAME_HEADER_BYTES = 12
const BLOCK = 1
const CLEAN_STOP = 2
const BLOCK_ENTRIES = 512
const TEXT_LENGTH = 1024

const TYPES = ['deposit', 'withdraw', 'settlement', 'gap'] as const
const KINDS = ['backed', 'provisional'] as const
const OUTCOMES = ['durable', 'confirmed', 'compensated', 'kept', 'parked', 'refused'] as const
const REASONS = ['crash', 'overload', 'disk', 'damage', 'journal', 'removed'] as const

export interface BinarySegment {
  /** Wall time, or 0 if the header is damaged. */
  readonly createdMs: number
  /** Oldest first, with a 'damage' gap in place of each unreadable part. */
  readonly entries: readonly LedgerEntry[]
  readonly endsCleanly: boolean
}

export function decodeBinarySegment(file: Uint8Array): BinarySegment {
  const bytes = Buffer.from(file.buffer, file.byteOffset, file.length)
  const createdMs = createdMsOf(bytes)
  const entries: LedgerEntry[] = []
  const damage = { type: 'gap', timeMs: createdMs, reason: 'damage', missing: undefined } as const
  let endsCleanly = false
  for (let offset = HEADER_BYTES; offset < bytes.length; ) {
    const frame = frameAt(bytes, offset)
    if (typeof frame === 'string') {
      const next = nextFrame(bytes, offset)
      // A short frame at the very end is a write that a crash interrupted, not damage.
      if (frame === 'damaged' || next < bytes.length) entries.push(damage)
      endsCleanly = false
      offset = next
      continue
    }
    offset += FRAME_HEADER_BYTES + frame.length
    try {
      const [kind, block] = decodeTuple(frame)
      endsCleanly = kind === CLEAN_STOP
      if (kind === BLOCK) entries.push(...expectArray(block, BLOCK_ENTRIES, 'block').map(entryFrom))
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      entries.push(damage)
    }
  }
  return { createdMs, entries, endsCleanly }
}

function createdMsOf(bytes: Buffer): number {
  if (bytes.length < HEADER_BYTES || bytes.toString('latin1', 0, MAGIC.length) !== MAGIC) return 0
  const createdMs = bytes.readDoubleLE(MAGIC.length)
  return Number.isFinite(createdMs) ? createdMs : 0
}

/** Returns the payload of the frame at that offset. */
function frameAt(bytes: Buffer, offset: number): Uint8Array | 'short' | 'damaged' {
  if (bytes.length - offset < FRAME_HEADER_BYTES) return 'short'
  if (!MARK.equals(bytes.subarray(offset, offset + MARK.length))) return 'damaged'
  const end = offset + FRAME_HEADER_BYTES + bytes.readUInt32LE(offset + 8)
  if (end > bytes.length) return 'short'
  if (crc32(bytes.subarray(offset + 8, end)) !== bytes.readUInt32LE(offset + 4)) return 'damaged'
  return bytes.subarray(offset + FRAME_HEADER_BYTES, end)
}

/** Returns the offset of the first whole frame after that offset, or else the end of the file. */
function nextFrame(bytes: Buffer, offset: number): number {
  let at = bytes.indexOf(MARK, offset + 1)
  while (at >= 0 && typeof frameAt(bytes, at) === 'string') at = bytes.indexOf(MARK, at + 1)
  return at < 0 ? bytes.length : at
}

function entryFrom(value: unknown): LedgerEntry {
  const fields: WireTuple = expectTuple(value, 4, 'entry')
  const oneOf = <Name>(names: readonly Name[], at: number) =>
    names[expectUint(fields[at], 'entry.name', names.length - 1)]!
  const text = (at: number) => expectString(fields[at], TEXT_LENGTH, 'entry.text')
  const optionalText = (at: number) => (fields[at] === null ? undefined : text(at))
  const type = oneOf(TYPES, 0)
  const timeMs = expectUint(fields[1], 'entry.time_ms')
  if (type === 'gap') {
    const missing = fields[3] === null ? undefined : expectUint(fields[3], 'entry.missing')
    return { type, timeMs, reason: oneOf(REASONS, 2), missing }
  }
  return {
    type,
    timeMs,
    outcome: oneOf(OUTCOMES, 2),
    storage: text(3),
    world: optionalText(4),
    item: text(5),
    amount: expectBigint(fields[6], 'entry.amount'),
    by: optionalText(7),
    operationId: optionalText(8),
    withdrawalId: optionalText(9),
    kind: fields[10] === null ? undefined : oneOf(KINDS, 10),
    group: expectUint(fields[11], 'entry.group'),
    code: optionalText(12),
  }
}
