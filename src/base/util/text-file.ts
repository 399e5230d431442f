import { DiskError, FileNotFoundError } from '../model/errors.js'
import type { Disk } from '../ports/environment.js'
import { decodeLeniently } from './decode-text.js'
import { readFileBytes } from './file-bytes.js'

/** The text of a small file; undefined when there is none. @throws DiskError when it is longer than `maxBytes` */
export async function readTextFile(disk: Disk, path: string, maxBytes: number): Promise<string | undefined> {
  const tooLarge = (size: number) => new DiskError(`${path} has ${size} bytes, at most ${maxBytes}`)
  const bytes = await readFileBytes(disk, path, maxBytes, tooLarge)
  return bytes && decodeLeniently(bytes)
}

/**
 * Writes a small file atomically, also across a crash. The file is durable when the promise resolves. Only its owner
 * can read it, as with every file that the disk creates. Processes that share the file each name themselves as `writer`, so
 * that they do not share its temporary copy.
 */
export async function writeTextFile(
  disk: Disk,
  {
    directory,
    name,
    writer,
  }: { readonly directory: string; readonly name: string; readonly writer?: string },
  text: string | Uint8Array,
): Promise<void> {
  const temporary = `${directory}/${name}${writer === undefined ? '' : `.${writer}`}.tmp`
  await removeIfThere(disk, temporary)
  const file = await disk.openAppend(temporary)
  try {
    await file.append([Buffer.from(text)], { durable: true })
  } finally {
    await file.close()
  }
  await disk.rename(temporary, `${directory}/${name}`)
  await disk.syncDirectory(directory)
}

/** @throws DiskError */
export async function removeIfThere(disk: Disk, path: string): Promise<void> {
  await disk.remove(path).catch((error: unknown) => {
    if (!(error instanceof FileNotFoundError)) throw error
  })
}
