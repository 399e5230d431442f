import { withoutPassword } from '../base/model/database-url/place.js'
import { InvalidArgumentError, SaveDamagedError } from '../base/model/errors.js'
import type { Disk } from '../base/ports/environment.js'
import { decodeText, invalidLineIn } from '../base/util/decode-text.js'
import { readFileBytes } from '../base/util/file-bytes.js'
import { parseSaveMark } from '../saves/core/save-mark.js'
import type { StoredSave } from '../saves/save-options.js'

const MAX_SAVE_FILE_BYTES = 256 * 1024 * 1024

/** Returns undefined if there is no such file. */
export function readSaveFile(disk: Disk, file: string): Promise<Uint8Array | undefined> {
  return readFileBytes(disk, file, MAX_SAVE_FILE_BYTES, (size) => tooLarge(file, size))
}

/** @throws InvalidArgumentError for a save that could not be read again */
export function encodeSaveFile(json: string, file: string): Uint8Array {
  const bytes = Buffer.from(`${json}\n`)
  if (bytes.length > MAX_SAVE_FILE_BYTES) throw tooLarge(file, bytes.length)
  return bytes
}

/** A damaged file must stop the login. Treating it as a first login would replace it with a starter kit. */
export function parseSaveFile(bytes: Uint8Array, file: string): StoredSave<unknown> {
  const where = withoutPassword(file)
  const save = parseJsonBytes(bytes, where)
  if (typeof save === 'object' && save !== null) {
    const keys = Object.keys(save)
    if ('state' in save && 'mark' in save) return save as StoredSave<unknown>
    // A file with neither half of a session's save is one that the game wrote before it used sessions.
    const isHalf = keys.join() === 'state' || parseSaveMark((save as { mark?: unknown }).mark) !== undefined
    if (!isHalf) return { state: save, mark: null }
  }
  throw new SaveDamagedError(where, 'it must have the form { "state": …, "mark": … }')
}

/** @throws SaveDamagedError */
export function parseJsonBytes(bytes: Uint8Array, where: string): unknown {
  const text = decodeText(bytes)
  if (text === undefined) throw new SaveDamagedError(where, `line ${invalidLineIn(bytes)} is not UTF-8`)
  return parseJson(text, where)
}

/** @throws SaveDamagedError */
export function parseJson(json: string, where: string): unknown {
  try {
    return JSON.parse(json)
  } catch (cause) {
    throw new SaveDamagedError(where, `it is not JSON (${(cause as Error).message})`, { cause })
  }
}

function tooLarge(file: string, size: number): Error {
  return new InvalidArgumentError(
    `${withoutPassword(file)}: a save of ${size} bytes, at most ${MAX_SAVE_FILE_BYTES} fit in a file`,
  )
}
