import { type CellPiece, MAX_PIECE_BYTES } from '../../base/ports/backend.js'
import type { Compressor } from '../../base/ports/environment.js'

/** The first byte of a piece in format 2, a compressed delta. Format 1 is the delta itself, which is a CBOR array. */
const COMPRESSED = 2
/** Lower than for a link's frames, because a piece is compressed once, and then stored and read many times. */
const COMPRESS_PIECES_ABOVE_BYTES = 4 * 1024

export function isCompressed(bytes: Uint8Array): boolean {
  return bytes[0] === COMPRESSED
}

export function isWorthCompressing({ bytes }: CellPiece): boolean {
  return bytes.length > COMPRESS_PIECES_ABOVE_BYTES
}

/** Returns the delta itself if it does not shrink, or if compression fails for lack of memory or threads. */
export async function compressPiece(compressor: Compressor, delta: Uint8Array): Promise<Uint8Array> {
  const body = await compressor.compress(delta).catch(() => delta)
  return body.length + 1 < delta.length ? Buffer.concat([Uint8Array.of(COMPRESSED), body]) : delta
}

/** @throws FrameError */
export function decompressPiece(compressor: Compressor, bytes: Uint8Array): Promise<Uint8Array> {
  return compressor.decompress(bytes.subarray(1), MAX_PIECE_BYTES)
}
