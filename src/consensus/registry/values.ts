import { encodeMessage } from '../../base/codec/encode.js'
import type { WireValue } from '../../base/codec/wire-value.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'

/** The value of keys whose existence is all that matters. */
export const NO_VALUE = new Uint8Array(0)

/** Decodes UTF-8. A leading U+FEFF is part of the id or name, not a byte order mark. */
export function text(value: Uint8Array): string {
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(value)
}

export function put(key: string, value: Uint8Array = NO_VALUE): Operation {
  return { kind: 'put', key, value, lease: 0 }
}

export function putText(key: string, value: string): Operation {
  return put(key, new TextEncoder().encode(value))
}

export function remove(key: string): Operation {
  return { kind: 'delete', key }
}

/** Holds if nobody has written the key since this server's copy of the strong keys. */
export function unchanged(store: Pick<StrongKeys, 'get'>, key: string): Comparison {
  return { key, target: 'mod-revision', operator: '=', operand: store.get(key)?.modRevision ?? 0 }
}

export function sameWire(left: WireValue, right: WireValue): boolean {
  return Buffer.from(encodeMessage([left])).equals(encodeMessage([right]))
}
