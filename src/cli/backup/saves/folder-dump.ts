import { isAbsolute, relative, sep } from 'node:path'
import { FileNotFoundError } from '../../../base/model/errors.js'
import { hasFile } from '../../../platform/file-listing.js'
import { FolderMirror } from '../../../platform/folder-mirror.js'
import { ProgressBar } from '../../../terminal/progress-bar.js'
import { UsageError } from '../../errors.js'
import type { DumpPlace, SaveDump } from './save-dump.js'

/** Copies the folder under play, and during the hold only what has changed since. */
export function folderDump(folder: string, { context, directory, signal }: DumpPlace): SaveDump {
  const way = relative(folder, directory)
  if (way.split(sep)[0] !== '..' && !isAbsolute(way))
    throw new UsageError(`the backup must not be inside ${folder}, which it copies`)
  const mirror = new FolderMirror(folder, directory, signal)
  return {
    kind: 'folder',
    async prepare() {
      const progress = new ProgressBar(context, 'copying the saves', 1)
      await mirror
        .update((share) => progress.update(share))
        .catch((error: unknown) => {
          if (!(error instanceof FileNotFoundError)) throw error
          throw new UsageError(
            `--saves: there is no folder ${folder}. Name that of the game's saves, or a database URL`,
          )
        })
        .finally(() => progress.end())
      // The first pass may have taken minutes, and the hold should not pay for all that has changed in them.
      await mirror.update()
      return { isEmpty: !(await hasFile(directory)) }
    },
    fix: () => mirror.update(),
    finish: () => Promise.resolve(),
  }
}
