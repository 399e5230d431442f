import { join, resolve } from 'node:path'
import { FileNotFoundError } from '../../base/model/errors.js'
import { RefusedError, UsageError } from '../../base/model/program-errors.js'
import { writeTextFile } from '../../base/util/text-file.js'
import { FolderMirror } from '../../platform/folder-mirror.js'
import { emptyDirectory } from '../../platform/temporary-directory.js'
import { hashTree } from '../../platform/tree-digest.js'
import { IDENTITY_FILE } from '../../save-stores/identity/place.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { enclosingStore } from './enclosing-store.js'
import { folderContents, isLitter } from './folder-contents.js'
import { type DumpPlace, type LoadOptions, notEmptyMessage, type SaveLoad } from './save-dump.js'

/** Copies the saves into a folder that is empty or missing. */
export function folderLoad(
  folder: string,
  { context, directory, signal }: DumpPlace,
  { isRehearsal }: LoadOptions,
): SaveLoad {
  const { disk } = context.environment
  const to = resolve(folder)
  let isMade = false
  return {
    kind: 'folder',
    to,
    async check() {
      const names = await disk.list(to).catch((error: unknown) => {
        if (error instanceof FileNotFoundError) return []
        throw error
      })
      const name = names.find((each) => each !== 'lost+found' && !isLitter(each))
      if (name !== undefined) throw new RefusedError(notEmptyMessage(to, name))
      const store = isRehearsal ? await enclosingStore(disk, to) : undefined
      if (store !== undefined)
        throw new UsageError(
          `--saves ${to} is inside the store of saves ${store}. A rehearsal needs a place of its own`,
        )
    },
    async load() {
      await disk.makeDirectory(to)
      isMade = true
      const progress = new ProgressBar(context, 'copying the saves', 1)
      await new FolderMirror(directory, to, signal)
        .update((share) => progress.update(share))
        .finally(() => progress.end())
    },
    async read() {
      const progress = new ProgressBar(context, 'checking the saves', 1)
      const files = await hashTree(to, { sync: true, onProgress: (share) => progress.update(share) }).finally(
        () => progress.end(),
      )
      return folderContents(disk, to, files)
    },
    setIdentity: (name, identity) =>
      writeTextFile(disk, { directory: join(to, name), name: IDENTITY_FILE }, `${identity}\n`),
    async undo() {
      if (isMade) await emptyDirectory(to, ['lost+found'])
      return true
    },
  }
}
