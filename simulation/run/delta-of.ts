import { decodeTuple } from '../../src/base/codec/safe-cbor.js'
import { hashBytes } from '../../src/base/util/hash.js'
import { deltaFromTuple } from '../../src/state/codec/delta-codec.js'
import type { Delta } from '../../src/state/model/cell.js'

interface Decoded {
  readonly bytes: Uint8Array
  readonly delta: Delta
}

/** More than are on their way at any time in most runs. */
const MAX_REMEMBERED = 1_000
const decoded = new Map<number, Decoded>()

/** What a delta in an event of a probe says. Several servers get the same bytes: these are decoded once. */
export function deltaOf(bytes: Uint8Array): Delta {
  const hash = hashBytes(bytes)
  const known = decoded.get(hash)
  if (known !== undefined && Buffer.compare(known.bytes, bytes) === 0) return known.delta
  const delta = deltaFromTuple(decodeTuple(bytes))
  if (decoded.size >= MAX_REMEMBERED) decoded.clear()
  decoded.set(hash, { bytes: bytes.slice(), delta })
  return delta
}
