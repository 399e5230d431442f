import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectUint } from '../../base/codec/expect.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { MAX_ITEM_KEY_LENGTH } from '../../base/model/items/item-key.js'
import { type EndedRename, RenamedIds } from '../../base/model/items/item-names.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { Operation } from '../kv/commands.js'
import { ENDED_RENAME_PREFIX } from './keys.js'
import { MAX_RENAMES } from './rename-plan.js'
import { put, remove } from './values.js'

const FORMAT_VERSION = 1
/** Pads a time, so that the keys sort by it. */
const TIME_DIGITS = 16

/** The renames that have ended, oldest first. Ledgers still have lines under their former ids. */
export function readEndedRenames(store: StrongKeys): EndedRename[] {
  return store.list(ENDED_RENAME_PREFIX).flatMap(({ value }) => {
    const [format, endedAtMs, from, to] = decodeTuple(value)
    if (format !== FORMAT_VERSION) return []
    const target = expectString(to, MAX_ITEM_KEY_LENGTH, 'ended_rename.to')
    const names = new RenamedIds()
    if (from === null) names.replace([], target)
    else names.replace([{ from: expectString(from, MAX_ITEM_KEY_LENGTH, 'ended_rename.from'), to: target }])
    return [{ endedAtMs: expectUint(endedAtMs, 'ended_rename.at_ms'), names }]
  })
}

/**
 * The writes that record the end of a rename, and forget the oldest beyond `MAX_RENAMES`. For the merging of upper-case
 * ids, `from` is null and `to` is their namespace.
 */
export function noteOfEnd(store: StrongKeys, nowMs: number, from: string | null, to: string): Operation[] {
  const keys = store.list(ENDED_RENAME_PREFIX).map(({ key }) => key)
  // The times keep the order of the ends, whatever the servers' clocks say.
  const latestMs = Number(keys.at(-1)?.slice(ENDED_RENAME_PREFIX.length) ?? 0)
  const endedAtMs = Math.max(Math.floor(nowMs), latestMs + 1)
  const key = ENDED_RENAME_PREFIX + String(endedAtMs).padStart(TIME_DIGITS, '0')
  const note = put(key, encodeMessage([FORMAT_VERSION, endedAtMs, from, to]))
  return keys.length < MAX_RENAMES ? [note] : [note, remove(keys[0]!)]
}
