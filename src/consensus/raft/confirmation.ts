/**
 * A member is unconfirmed while its disk may be an older copy, so that it may have forgotten a vote or acknowledged
 * entries. Its responses say so, and a quorum that counts them needs one response more than a majority
 * (`quorum.ts`). Every decision then has a majority without the forgetful member, so it can participate from the
 * start. This also holds when all members are unconfirmed after a power failure.
 *
 * The member is confirmed when an entry that it proposed in this run commits, because a majority of the others then
 * holds that entry. Any forgotten vote or acknowledgement is older than the entry, so what it supported either
 * precedes the entry in the log or can never gain a majority.
 */

import type { RaftCore } from './core.js'
import type { Entry } from './types.js'

/** No CBOR value begins with this byte, so a mark is a no-op for the state machine. */
const MARK_BYTE = 0xff
const MARK_LENGTH = 17

/** Creates a random command that no other member, and no earlier run of this one, has proposed. */
export function createMark(random: () => number): Uint8Array {
  return Uint8Array.from({ length: MARK_LENGTH }, (_, at) =>
    at === 0 ? MARK_BYTE : Math.floor(random() * 256),
  )
}

/** Confirms this member if its mark is among the entries, which are committed and locally durable. */
export function noteCommitted(core: RaftCore, entries: readonly Entry[]): void {
  const { mark } = core
  if (mark === undefined) return
  if (entries.some((entry) => entry.kind === 'command' && areEqual(entry.data, mark))) core.mark = undefined
}

function areEqual(left: Uint8Array, right: Uint8Array): boolean {
  return left.length === right.length && left.every((byte, at) => byte === right[at])
}
