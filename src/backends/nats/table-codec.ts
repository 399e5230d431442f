import { deflateRawSync, inflateRawSync } from 'node:zlib'
import { encodeMessage } from '../../base/codec/encode.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { TupleReader } from '../../base/codec/tuple-reader.js'
import { MAX_MESSAGE_BYTES } from '../../base/codec/wire-value.js'
import { FrameError } from '../../base/model/errors.js'
import { PieceTable, type StoredPiece } from './core/piece-table.js'

const PLAIN_VERSION = 1
/** A plain table of differences from piece to piece, deflated. */
const DEFLATED_VERSION = 2
/** Tables up to this many pieces, about a kilobyte, are not compressed. */
const PLAIN_PIECES = 64
/**
 * A million cells of one replica take about 2,150 pieces, and the writer compacts small pieces long before this
 * limit.
 */
const MAX_PIECES = 16_384
/** Enough parts for the largest piece at the smallest allowed message size. */
const MAX_PARTS = 64

/** Each offer writes a whole table, and each other server reads it. So a large one is compressed. @throws RangeError */
export function encodeTable({ pieces }: PieceTable): Uint8Array {
  // Refuse a table that no server could decode, since it would make the partition unreadable.
  if (pieces.length > MAX_PIECES)
    throw new RangeError(
      `NATS keeps at most ${MAX_PIECES} pieces of one server in one partition: use more worlds`,
    )
  if (pieces.length <= PLAIN_PIECES) return encodePieces(pieces)
  return encodeMessage([DEFLATED_VERSION, deflateRawSync(encodePieces(differencesOf(pieces)))])
}

/** @throws FrameError when something else than a table is stored there */
export function decodeTable(bytes: Uint8Array): PieceTable {
  const reader = readerOf(bytes)
  const version = reader.integer()
  if (version === PLAIN_VERSION) return new PieceTable(readPieces(reader))
  if (version !== DEFLATED_VERSION)
    reader.fail(`has version ${version}, and this server reads up to ${DEFLATED_VERSION}`)
  const inner = readerOf(inflated(reader.bytes(MAX_MESSAGE_BYTES)))
  if (inner.integer() !== PLAIN_VERSION) inner.fail('holds no plain table')
  return new PieceTable(sumsOf(readPieces(inner)))
}

function encodePieces(pieces: readonly StoredPiece[]): Uint8Array {
  return encodeMessage([
    PLAIN_VERSION,
    pieces.map(({ from, to, bytes, parts }) => [from, to, bytes, [...parts]]),
  ])
}

function readerOf(bytes: Uint8Array): TupleReader {
  return new TupleReader(decodeTuple(bytes), 'table of pieces')
}

function readPieces(reader: TupleReader): StoredPiece[] {
  return reader.list('pieces', MAX_PIECES, (each) => {
    const piece = each.nested('piece')
    const [from, to, bytes] = [piece.integer(), piece.integer(1), piece.integer(1)]
    return { from, to, bytes, parts: piece.list('parts', MAX_PARTS, (parts) => parts.integer(1)) }
  })
}

function inflated(bytes: Uint8Array): Uint8Array {
  try {
    return inflateRawSync(bytes, { maxOutputLength: MAX_MESSAGE_BYTES })
  } catch {
    throw new FrameError('a table of pieces cannot be inflated')
  }
}

/** Both ends of the pieces ascend. Sequences need not, so their differences are in zigzag encoding. */
function differencesOf(pieces: readonly StoredPiece[]): StoredPiece[] {
  let sequence = 0
  return pieces.map(({ from, to, bytes, parts }, at) => ({
    from: from - (pieces[at - 1]?.from ?? 0),
    to: to - (pieces[at - 1]?.to ?? 0),
    bytes,
    parts: parts.map((part) => {
      const step = part - sequence
      sequence = part
      return step < 0 ? -2 * step - 1 : 2 * step
    }),
  }))
}

function sumsOf(differences: readonly StoredPiece[]): StoredPiece[] {
  let [from, to, sequence] = [0, 0, 0]
  return differences.map((difference) => {
    from += difference.from
    to += difference.to
    const parts = difference.parts.map((step) => {
      sequence += step % 2 === 1 ? -(step + 1) / 2 : step / 2
      return sequence
    })
    return { from, to, bytes: difference.bytes, parts }
  })
}
