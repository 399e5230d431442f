import { basename, join, resolve } from 'node:path'
import { FileNotFoundError } from '../../base/model/errors.js'
import { UsageError } from '../../base/model/program-errors.js'
import { isSeal } from '../../base/model/store-token.js'
import { FolderMirror } from '../../platform/folder-mirror.js'
import { TICKETS, Ticket } from '../../save-stores/cuts/ticket.js'
import { FileSlot } from '../../save-stores/file-slot.js'
import { TOKENS_FOLDER } from '../../save-stores/identity/place.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { folderContents, isInside } from './folder-contents.js'
import { isInOtherFolder } from './other-places.js'
import type { DumpPlace, SaveDump } from './save-dump.js'

/** Copies the folder under play, and during the hold only what has changed since. */
export function folderDump(folder: string, { context, directory, signal }: DumpPlace): SaveDump {
  if (isInside(directory, folder))
    throw new UsageError(`the backup must not be inside ${folder}, which it copies`)
  const { environment } = context
  /** The directories of the saves in which a cut was seen. The copy gets what has committed, and no trace of the protocol. */
  const withCuts = new Set<string>()
  const probes = new Set<string>()
  const mirror = new FolderMirror(folder, directory, signal, (parent, name) => {
    const isAttempt = Ticket.of(environment.disk, parent, name) !== undefined
    if (isAttempt) withCuts.add(resolve(parent))
    const isProbe = basename(parent) === TOKENS_FOLDER && !isSeal(name)
    if (isProbe) probes.add(name)
    return isAttempt || isProbe || name === TICKETS
  })
  const completeCuts = async () => {
    for (const save of withCuts) await new FileSlot(environment, save).completeCut()
    withCuts.clear()
  }
  return {
    kind: 'folder',
    from: resolve(folder),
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
    },
    async fix() {
      await completeCuts()
      await mirror.update()
      if (withCuts.size === 0) return
      await completeCuts()
      await mirror.update()
    },
    finish: () => Promise.resolve(),
    report: async (files) => ({
      contents: await folderContents(context.environment.disk, directory, files),
      isElsewhere: (place, name) => isInOtherFolder(place, join(folder, name)),
      tokens: [...probes],
      faults: [],
      unchecked: [...mirror.danglingLinks].map(
        (link) => `the link ${link}, which leads nowhere and is left out`,
      ),
    }),
  }
}
