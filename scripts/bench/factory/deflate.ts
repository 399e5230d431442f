import { deflateRawSync, inflateRawSync } from 'node:zlib'
import type { Compressor } from '../../../src/base/ports/environment.js'
import { COMPRESSION_LEVEL, createRealCompressor } from '../../../src/platform/real-compressor.js'

export function deflate(data: Uint8Array): Uint8Array {
  return deflateRawSync(data, { level: COMPRESSION_LEVEL })
}

/** A real server's compression, without the thread pool, for which virtual time would not wait. */
export const DEFLATE: Compressor = {
  ...createRealCompressor(),
  compress: async (data) => deflate(data),
  decompress: async (data, maxBytes) => inflateRawSync(data, { maxOutputLength: maxBytes }),
}
