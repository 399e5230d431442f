import { basename, dirname, resolve } from 'node:path'
import { InvalidArgumentError } from '../base/model/errors.js'
import { contentHash } from '../base/util/content-hash.js'
import { strictJson } from '../base/util/strict-json.js'
import { writeTextFile } from '../base/util/text-file.js'
import { createRealDisk } from '../platform/real-disk.js'
import { parseSaveMark } from '../saves/core/save-mark.js'
import type { NewSave, StoredSave } from '../saves/save-options.js'
import { encodeSaveFile, parseSaveFile, readSaveFile } from './save-format.js'
import type { AnyStateStore } from './save-stores.js'

/**
 * A save in a JSON file, as the `from` of a store that carries it over. It cannot be the store of a session, because it does not
 * compare and swap. A file that holds the game's own JSON object, without a mark, loads as its state.
 * @throws InvalidArgumentError
 */
export function saveFile(path: string): AnyStateStore<[]> & {
  /** As `SaveStore.comparesAndSwaps`. */
  readonly comparesAndSwaps: false
} {
  if (typeof path !== 'string' || path === '') throw new InvalidArgumentError('saveFile: a path expected')
  const disk = createRealDisk()
  const file = resolve(path)
  return {
    comparesAndSwaps: false,
    async read<State>() {
      const bytes = await readSaveFile(disk, file)
      return bytes && (parseSaveFile(bytes, file) as StoredSave<State>)
    },
    async write({ mark, state }: NewSave<unknown>) {
      const bytes = encodeSaveFile(strictJson({ state, mark }), file)
      // Each server has one temporary name, so its next write removes what a crash has left.
      const writer = contentHash(parseSaveMark(mark)?.owner ?? '').slice(0, 8)
      await disk.makeDirectory(dirname(file))
      await writeTextFile(disk, { directory: dirname(file), name: basename(file), writer }, bytes)
    },
  }
}
