/**
 * A copy is the JSON `{ reason, keptFor, mark, state }` under an id of twelve hexadecimal digits, which is all that version 0.6.0
 * accepts. The id tells what thinning has to know, so that no copy is read for that:
 *
 *     <5 digits: fingerprint of the state> <3 digits: hash of the moment> <4 digits: seal>
 *
 * The seal is a hash of the format's version, the kind of the copy, its time and the other digits. The ids of version 1, which 0.6.0
 * writes, are a plain hash. They match no seal, and count as routine copies that equal no other. One in 32,768 matches by chance,
 * which at worst keeps that copy for longer.
 */
import { contentHash } from '../../base/util/content-hash.js'
import { parseSaveMark } from '../../saves/core/save-mark.js'
import { boundedReason } from '../../saves/session/requested-copies.js'
import type { EarlierSave } from '../../saves/writing/save-archive.js'
import type { Copy, ListedCopy } from './shelf.js'
import type { ThinnedCopy } from './thinning.js'

const VERSION = 2
const FINGERPRINT_DIGITS = 5
const MOMENT_DIGITS = 3
const SEAL_DIGITS = 4

/** A save that is to be copied. `json` is its state. */
export interface Original extends Omit<EarlierSave, 'id'> {
  readonly json: string
}

/** A write that is repeated gets the same id. */
export function encodeCopy({ json, keptFor, mark, reason, state, timeMs }: Original): Copy {
  const wholeMs = Math.floor(timeMs)
  const moment = contentHash(`${reason} ${wholeMs} ${parseSaveMark(mark)?.checkpoint.text}`)
  const digits = fingerprintOf(state) + moment.slice(0, MOMENT_DIGITS)
  const head = JSON.stringify({ reason, keptFor, mark }).slice(0, -1)
  return {
    id: sealed(digits, wholeMs, reason === 'restore' || keptFor !== undefined),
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
  const hasReason = id === sealed(digits, timeMs, true)
  const isSealed = hasReason || id === sealed(digits, timeMs, false)
  return { id, timeMs, hasReason, fingerprint: isSealed ? id.slice(0, FINGERPRINT_DIGITS) : undefined }
}

function sealed(digits: string, timeMs: number, hasReason: boolean): string {
  const kind = hasReason ? 'reason' : 'routine'
  return digits + contentHash(`${VERSION} ${kind} ${timeMs} ${digits}`).slice(0, SEAL_DIGITS)
}

/**
 * Of an envelope only the game's state and what it owes count, since other fields change at each login. The marks that it carries
 * are corrections to come, and a copy with any cannot be restored, so it must not stand in for one without.
 */
function fingerprintOf(stored: unknown): string {
  const { carried, debts, siloMeshSave, state } = (stored ?? {}) as Record<string, unknown>
  const compared = siloMeshSave === undefined ? [stored] : [state, debts, carried]
  return contentHash(JSON.stringify(compared)).slice(0, FINGERPRINT_DIGITS)
}
