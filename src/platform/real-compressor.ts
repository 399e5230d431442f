import { promisify } from 'node:util'
import {
  constants,
  deflateRaw,
  deflateRawSync,
  type InputType,
  inflateRaw,
  inflateRawSync,
  type ZlibOptions,
} from 'node:zlib'
import { FrameError } from '../base/model/errors.js'
import type { Compressor } from '../base/ports/environment.js'

/** Cell tuples shrink to about a third already at the cheapest level; higher ones cost several times more. */
export const COMPRESSION_LEVEL = constants.Z_BEST_SPEED
/**
 * Decompressed cell tuples are three to seven times as large. The output buffer has this many times the size of the
 * input, so they fit one piece and need no copy. Larger output comes in several pieces.
 */
const EXPECTED_GROWTH = 10
const MIN_PIECE_BYTES = 4 * 1024
/** A usual bulk frame and a little more. */
const MAX_PIECE_BYTES = 68 * 1024

/** The most output that is made in the main thread, which takes about 0.2 ms. It holds any usual bulk frame. */
const SMALL_BYTES = 128 * 1024
/** The most input that is compressed in the main thread, which takes about 0.5 ms. */
const SMALL_INPUT_BYTES = 33 * 1024

/** With the option `info` the result says how much of the input was used. */
interface Inflated {
  readonly buffer: Uint8Array
  readonly engine: { readonly bytesWritten: number }
}

const deflate = promisify(deflateRaw) as (data: InputType, options: ZlibOptions) => Promise<Uint8Array>
const inflate = promisify(inflateRaw) as unknown as (
  data: InputType,
  options: ZlibOptions,
) => Promise<Inflated>

const inflateNow = inflateRawSync as unknown as (data: InputType, options: ZlibOptions) => Inflated

/** Raw deflate (RFC 1951), in the thread pool unless the data is small. */
export function createRealCompressor(): Compressor {
  return {
    compress: (data) => deflate(data, { level: COMPRESSION_LEVEL }),
    compressSmall: (data) =>
      data.length > SMALL_INPUT_BYTES ? undefined : deflateRawSync(data, { level: COMPRESSION_LEVEL }),
    decompress: async (data, maxBytes) => {
      try {
        const chunkSize = pieceBytes(data)
        const { buffer, engine } = await inflate(data, { maxOutputLength: maxBytes, info: true, chunkSize })
        if (engine.bytesWritten !== data.length) throw new FrameError('bytes after the compressed data')
        return buffer
      } catch (error) {
        if (error instanceof FrameError) throw error
        throw new FrameError(`compressed data is damaged or too large: ${(error as Error).message}`)
      }
    },
    decompressSmall: (data) => {
      try {
        const options = { maxOutputLength: SMALL_BYTES, info: true, chunkSize: pieceBytes(data) }
        const { buffer, engine } = inflateNow(data, options)
        return engine.bytesWritten === data.length ? buffer : undefined
      } catch {
        return undefined
      }
    },
  }
}

function pieceBytes(data: Uint8Array): number {
  return Math.max(MIN_PIECE_BYTES, Math.min(EXPECTED_GROWTH * data.length, MAX_PIECE_BYTES))
}
