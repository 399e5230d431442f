import { crc32 } from 'node:zlib'
import { folded, type LedgerFilter } from './entry.js'

const CHECKSUM_FIELD = ',"crc":'
const OPERATION = /^\{"type":"(?:deposit|withdraw)"/
const PRINTABLE_ASCII = /^[ -[\]-~]+$/

/** Returns true only for an intact line of an operation that cannot pass the filter. */
export type LineSieve = (line: Uint8Array) => boolean

/**
 * Most lines of a block lack the name that a search is for, and looking for it costs far less than decoding them. A line with an
 * escape or a character outside ASCII may spell the name otherwise, so it is always decoded.
 */
export function sieveFor({ by, scope, storage }: LedgerFilter): LineSieve | undefined {
  const name = folded(storage || scope || by || '')
  if (!PRINTABLE_ASCII.test(name)) return undefined
  const wanted = new RegExp(`${name.replace(/\W/g, '\\$&')}|[\\\\\\x80-\\xff]`, 'i')
  return (line) => {
    const text = Buffer.from(line.buffer, line.byteOffset, line.length).toString('latin1')
    if (wanted.test(text) || !OPERATION.test(text)) return false
    const end = text.lastIndexOf(CHECKSUM_FIELD)
    return text.endsWith(`${CHECKSUM_FIELD}${crc32(line.subarray(0, end))}}`)
  }
}
