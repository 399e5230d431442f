import { decodeTuple } from '../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import type { Result } from '../kv/results.js'
import type { StateMachine } from '../kv/state-machine.js'
import type { Entry } from '../raft/types.js'

/** Applies a committed command; undefined for entries that are about the log itself. */
export function applyEntry(
  machine: StateMachine,
  entry: Entry,
): { request: WireTuple | undefined; result: Result } | undefined {
  if (entry.kind !== 'command') return undefined
  let request: WireTuple | undefined
  try {
    request = decodeTuple(entry.data)
  } catch {
    // A committed entry must have the same outcome on every member, even if it cannot be decoded.
    request = undefined
  }
  return { request, result: machine.apply(entry.index, request) }
}
