import { FrameError } from '../../../base/model/errors.js'
import type { Entry, LogIndex } from '../../../consensus/raft/types.js'

/** A command in the log of a backend: a random number, then the command as the state machine reads it. */
export const LOG_COMMAND_ID_BYTES = 4

/** A command with its index in the log. */
export type LogCommand = Entry & { kind: 'command' }

/**
 * Prefixes a command with a random id, which plays the role of a Raft term: if two logs have the same id at an
 * index, they are equal up to that index.
 */
export function encodeLogCommand(id: Uint8Array, data: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(LOG_COMMAND_ID_BYTES + data.length)
  bytes.set(id)
  bytes.set(data, LOG_COMMAND_ID_BYTES)
  return bytes
}

/** @throws FrameError */
export function decodeLogCommand(bytes: Uint8Array, index: LogIndex): LogCommand {
  if (bytes.length <= LOG_COMMAND_ID_BYTES) throw new FrameError('a command of the log is too short')
  const term = new DataView(bytes.buffer, bytes.byteOffset, bytes.length).getUint32(0)
  return { index, term, kind: 'command', data: Uint8Array.from(bytes.subarray(LOG_COMMAND_ID_BYTES)) }
}

/** Encodes a decoded command again, with its original id. */
export function logCommandOf({ term, data }: LogCommand): Uint8Array {
  const id = new Uint8Array(LOG_COMMAND_ID_BYTES)
  new DataView(id.buffer).setUint32(0, term)
  return encodeLogCommand(id, data)
}

/**
 * A marker that the snapshot with this index and id replaces everything before it. A server uses it to restore lost
 * strong keys that do not continue the remaining log.
 */
export const SNAPSHOT_COMES: Uint8Array = Uint8Array.of(0x80)

export function isSnapshotComing({ data }: LogCommand): boolean {
  return data.length === SNAPSHOT_COMES.length && data[0] === SNAPSHOT_COMES[0]
}
