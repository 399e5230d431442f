import type { SqliteFile } from './sqlite-engine.js'
import type { ErrorText } from './sqlite-errors.js'

/** Which session to open. */
export interface SqliteOpening extends SqliteFile {
  readonly clusterId: string
  readonly serverId: string
}

/** A call to the thread of SQLite: of a method of a store, or to open or close the session. */
export interface SqliteCall {
  readonly id: number
  readonly session: number
  readonly store: 'cells' | 'keys' | 'messages' | 'session'
  readonly method: string
  readonly given: readonly unknown[]
}

/** From the thread: answers, and sessions for which another server has written something. */
export type SqliteAnswer =
  | { readonly id: number; readonly value: unknown }
  | { readonly id: number; readonly error: ErrorText }
  | { readonly changed: number }

/** Copies byte arrays, because posting a view to another thread would clone its whole underlying buffer. */
export function detached(value: unknown): unknown {
  if (value instanceof Uint8Array) return Uint8Array.from(value)
  if (Array.isArray(value)) return value.map(detached)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([name, each]) => [name, detached(each)]))
}
