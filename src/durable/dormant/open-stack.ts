import { Pack } from '../../state/packed/pack.js'
import { PackStack } from '../../state/packed/pack-stack.js'
import { Vocabulary } from '../../state/packed/packed-cells.js'
import { PackFile, type PackFileOptions, type PackName } from './pack-file.js'
import { decodeIndex, type PackNames } from './pack-index.js'

export interface OpenStack {
  readonly stack: PackStack
  /** By level. The caller must close them. */
  readonly files: readonly PackFile[]
}

/**
 * Opens the packs of a partition, and reads their names into `names`, whose vocabulary must be empty.
 * @throws JournalDamagedError, JournalFormatError, FrameError, DiskError
 */
export async function openStack(
  packNames: readonly PackName[],
  { storages, vocabulary }: PackNames,
  options: Omit<PackFileOptions, 'nameOf'>,
): Promise<OpenStack> {
  const nameOf = (ordinal: number) => storages.nameOf(ordinal)
  const files: PackFile[] = []
  const packs: Pack[] = []
  try {
    for (const name of packNames) files.push(await PackFile.open(name, { ...options, nameOf }))
    for (const file of files) {
      const names = { storages, vocabulary: file === files.at(-1) ? vocabulary : new Vocabulary() }
      packs.push(new Pack(await decodeIndex(file, names), file, vocabulary))
    }
  } catch (error) {
    for (const file of files) await file.close()
    throw error
  }
  return { stack: new PackStack(packs, storages.count), files }
}
