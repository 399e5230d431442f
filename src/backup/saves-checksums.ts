import { FileNotFoundError } from '../base/model/errors.js'
import { RefusedError } from '../base/model/program-errors.js'
import type { Disk } from '../base/ports/environment.js'
import { contentHash } from '../base/util/content-hash.js'
import { firstFew } from '../base/util/first-few.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import { checksumList, digestOf, type HashedFile, hashTree } from '../platform/tree-digest.js'
import type { Manifest } from './manifest.js'
import { isLitter } from './saves/folder-contents.js'
import { SAVES_FOLDER } from './saves/save-dump.js'

/** The list whose hash the manifest has. It only serves to name what has changed, and backups of 0.6.0 lack it. */
const CHECKSUMS_NAME = 'saves.sha256'
const MAX_CHECKSUMS_BYTES = 500 * 1024 * 1024
const PATH_OFFSET = 66
const MAX_NAMED = 5

export function writeChecksums(disk: Disk, backup: string, files: readonly HashedFile[]): Promise<void> {
  return writeTextFile(disk, { directory: backup, name: CHECKSUMS_NAME }, checksumList(files))
}

/** Checks the dump of the saves, if the backup has one, and returns its files. @throws RefusedError, DiskError */
export async function requireIntactSaves(
  disk: Disk,
  backup: string,
  { saves }: Manifest,
): Promise<HashedFile[]> {
  if (!saves || saves.files === 0) return []
  const damaged = (how: string, remedy = 'Use another one') =>
    new RefusedError(`the backup ${backup} is damaged: its folder ${SAVES_FOLDER} ${how}. ${remedy}`)
  const files = await hashTree(`${backup}/${SAVES_FOLDER}`, { sync: false }).catch((error: unknown) => {
    throw error instanceof FileNotFoundError ? damaged('is missing') : error
  })
  if (digestOf(files).sha256 === saves.sha256) return files
  const withoutLitter = files.filter(({ path }) => !isLitter(path))
  if (digestOf(withoutLitter).sha256 === saves.sha256) return files

  const list = await readTextFile(disk, `${backup}/${CHECKSUMS_NAME}`, MAX_CHECKSUMS_BYTES)
  if (list === undefined || contentHash(list) !== saves.sha256)
    throw damaged(`has changed, and has ${files.length} files where it had ${saves.files}`)
  const [before, now] = [linesByPath(list), linesByPath(checksumList(files))]
  const changed = [...before.keys()].filter((path) => before.get(path) !== now.get(path))
  const added = [...now.keys()].filter((path) => !before.has(path))
  if (changed.length > 0)
    throw damaged(`has changed, as these files differ or are missing: ${firstFew(changed, MAX_NAMED)}`)
  if (added.length > 0)
    throw damaged(
      `has changed, as these files were added: ${firstFew(added, MAX_NAMED)}`,
      'Move them away, or use another backup',
    )
  return files
}

function linesByPath(list: string): Map<string, string> {
  const lines = list.split('\n').map((line) => [line.slice(PATH_OFFSET), line] as const)
  return new Map(lines.filter(([path]) => !isLitter(path)))
}
