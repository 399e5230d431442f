/**
 * A copy is the JSON `{ reason, keptFor, mark, state }` under an id of twelve hexadecimal digits, which is all that
 * version 0.6.0 accepts. The id tells what thinning has to know, so that no copy is read for that:
 *
 *     <5 digits: fingerprint of the state> <3 digits: hash of the moment> <4 digits: checksum>
 *
 * The checksum is a hash of the format's version, the kind of the copy, its time and the other digits. The ids of
 * version 1, which 0.6.0 writes, are a plain hash. They match no checksum, and count as routine copies that equal no
 * other. One in 32,768 matches by chance, which at worst keeps that copy for longer.
 */
import { contentHash } from '../../base/util/content-hash.js'
import { parseSaveMark } from '../../saves/core/save-mark.js'
import { boundedReason } from '../../saves/session/requested-copies.js'
import type { EarlierSave } from '../../saves/writing/save-archive.js'
import type { Copy, ListedCopy } from './save-history.js'
import type { ThinnedCopy } from './thinning.js'

const VERSION = 2
const FINGERPRINT_DIGITS = 5
const MOMENT_DIGITS = 3
const CHECKSUM_DIGITS = 4

/** A save that is to be copied. `json` is its state. */
export interface Original extends Omit<EarlierSave, 'id'> {
  readonly json: string
}

/** Encodes a copy under a deterministic id, so that a repeated write adds no duplicate. */
export function encodeCopy({ json, keptFor, mark, reason, state, timeMs }: Original): Copy {
  const wholeMs = Math.floor(timeMs)
  const moment = contentHash(`${reason} ${wholeMs} ${parseSaveMark(mark)?.checkpoint.text}`)
  const digits = fingerprintOf(state) + moment.slice(0, MOMENT_DIGITS)
  const head = JSON.stringify({ reason, keptFor, mark }).slice(0, -1)
  return {
    id: withChecksum(digits, wholeMs, reason === 'restore' || keptFor !== undefined),
    timeMs: wholeMs,
    json: `${head},"state":${json}}`,
  }
}

/** @throws SyntaxError */
export function decodeCopy({ id, json, timeMs }: Copy): EarlierSave {
  const { keptFor, mark, reason, state } = JSON.parse(json)
  if (!parseSaveMark(mark) || state === undefined) throw new SyntaxError('it lacks its mark or its state')
  return {
    id,
    timeMs,
    reason,
    ...(typeof keptFor === 'string' && { keptFor: boundedReason(keptFor) }),
    mark,
    state,
  }
}

export function describeCopy({ id, timeMs }: ListedCopy): ThinnedCopy {
  const digits = id.slice(0, FINGERPRINT_DIGITS + MOMENT_DIGITS)
  const hasReason = id === withChecksum(digits, timeMs, true)
  const hasChecksum = hasReason || id === withChecksum(digits, timeMs, false)
  return { id, timeMs, hasReason, fingerprint: hasChecksum ? id.slice(0, FINGERPRINT_DIGITS) : undefined }
}

function withChecksum(digits: string, timeMs: number, hasReason: boolean): string {
  const kind = hasReason ? 'reason' : 'routine'
  return digits + contentHash(`${VERSION} ${kind} ${timeMs} ${digits}`).slice(0, CHECKSUM_DIGITS)
}

/**
 * Hashes the game's state, the debts and the unreconciled (carried) marks. The envelope's other fields change at each
 * login. A copy with carried marks cannot be restored, so it must not count as equal to one without.
 */
function fingerprintOf(stored: unknown): string {
  const { carried, debts, siloMeshSave, state } = (stored ?? {}) as Record<string, unknown>
  const compared = siloMeshSave === undefined ? [stored] : [state, debts, carried]
  return contentHash(JSON.stringify(compared)).slice(0, FINGERPRINT_DIGITS)
}
