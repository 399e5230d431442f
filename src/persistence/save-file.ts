import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError, SaveDamagedError } from '../base/model/errors.js'
import { contentHash } from '../base/util/content-hash.js'
import { decodeText } from '../base/util/decode-text.js'
import { readFileBytes } from '../base/util/file-bytes.js'
import { strictJson } from '../base/util/strict-json.js'
import { writeTextFile } from '../base/util/text-file.js'
import { parseSaveMark } from '../items/saves/core/save-mark.js'
import type { NewSave, StoredSave } from '../items/saves/save-options.js'
import { createRealDisk } from '../platform/real-disk.js'

const MAX_SAVE_FILE_BYTES = 256 * 1024 * 1024

/**
 * Keeps a save in a JSON file; spread the result into the options of `Saves.open()`. A write replaces the file
 * atomically, is on disk before it resolves, and creates missing directories. A file that holds the game's own JSON
 * object, without a mark, loads as its state. A player who changes servers needs a path
 * that all of them share.
 * @throws InvalidArgumentError
 */
export function saveFile(path: string): {
  /** Reads the file, or returns undefined if there is none. */
  readonly read: <State>() => Promise<StoredSave<State> | undefined>
  /** Replaces the file. */
  readonly write: (save: NewSave<unknown>) => Promise<void>
} {
  if (typeof path !== 'string' || path === '') throw new InvalidArgumentError('saveFile: a path expected')
  const disk = createRealDisk()
  const file = resolve(path)
  const tooLarge = (size: number) =>
    new InvalidArgumentError(`${file}: a save of ${size} bytes, at most ${MAX_SAVE_FILE_BYTES} fit in a file`)
  return {
    async read<State>() {
      const bytes = await readFileBytes(disk, file, MAX_SAVE_FILE_BYTES, tooLarge)
      return bytes && (parseSave(bytes, file) as StoredSave<State>)
    },
    async write({ mark, state }) {
      const bytes = Buffer.from(`${strictJson({ state, mark })}\n`)
      if (bytes.length > MAX_SAVE_FILE_BYTES) throw tooLarge(bytes.length)
      // Each server has one temporary name, so its next write removes what a crash has left.
      const writer = contentHash(parseSaveMark(mark)?.owner ?? '').slice(0, 8)
      await disk.makeDirectory(dirname(file))
      await writeTextFile(disk, { directory: dirname(file), name: basename(file), writer }, bytes)
    },
  }
}

/** A damaged file must stop the login. Treating it as a first login would replace it with a starter kit. */
function parseSave(bytes: Uint8Array, file: string): object {
  const { invalidLine, text } = decodeText(bytes)
  if (invalidLine !== undefined) throw new SaveDamagedError(file, `line ${invalidLine} is not UTF-8`)
  let save: unknown
  try {
    save = JSON.parse(text)
  } catch (cause) {
    throw new SaveDamagedError(file, `it is not JSON (${(cause as Error).message})`, { cause })
  }
  if (typeof save === 'object' && save !== null) {
    const keys = Object.keys(save)
    if ('state' in save && 'mark' in save) return save
    // A file with neither half of a session's save is one that the game wrote before it used sessions.
    const isHalf = keys.join() === 'state' || parseSaveMark((save as { mark?: unknown }).mark) !== undefined
    if (!isHalf) return { state: save, mark: null }
  }
  throw new SaveDamagedError(file, 'it must have the form { "state": …, "mark": … }')
}
