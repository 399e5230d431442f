import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { toDiskError } from './disk-errors.js'
import type { SystemUser } from './server-program.js'

/** A fresh directory that only this user may enter, under the system's place for such. @throws DiskError */
export async function makeTemporaryDirectory(prefix: string): Promise<string> {
  try {
    return await fs.promises.mkdtemp(join(tmpdir(), prefix))
  } catch (error) {
    throw toDiskError('create directory', join(tmpdir(), prefix), error)
  }
}

/** Removes a directory and all in it. @throws DiskError */
export async function removeTree(path: string): Promise<void> {
  try {
    await fs.promises.rm(path, { recursive: true, force: true, maxRetries: 3 })
  } catch (error) {
    throw toDiskError('remove', path, error)
  }
}

/** Directories that `makeTemporaryDirectory` has made for this user with that prefix, and that are still there. */
export async function temporaryDirectories(prefix: string): Promise<string[]> {
  const names = await fs.promises.readdir(tmpdir()).catch(() => [])
  const found = await Promise.all(
    names.map(async (name) => {
      if (!name.startsWith(prefix)) return []
      const path = join(tmpdir(), name)
      const stat = await fs.promises.lstat(path).catch(() => undefined)
      // Check the owner, because any user may create entries in the temporary directory.
      const isOwn = process.getuid === undefined || stat?.uid === process.getuid()
      return stat?.isDirectory() && isOwn ? [path] : []
    }),
  )
  return found.flat()
}

/** Puts a copy of a directory, with all in it, in place of another one. @throws DiskError */
export async function copyTree(from: string, to: string): Promise<void> {
  await removeTree(to)
  try {
    await fs.promises.cp(from, to, { recursive: true })
  } catch (error) {
    throw toDiskError('copy', from, error)
  }
}

/** Removes what is in a directory but for the files of these names. Returns how many there were. @throws DiskError */
export async function emptyDirectory(path: string, keep: readonly string[]): Promise<number> {
  const names = (await fs.promises.readdir(path)).filter((name) => !keep.includes(name))
  for (const name of names) await removeTree(join(path, name))
  return names.length
}

/**
 * Lets another system user write to the directory. Its parent becomes traversable, but stays unlistable for others.
 */
export async function giveDirectoryTo(path: string, { uid, gid }: SystemUser): Promise<void> {
  await fs.promises.chown(path, uid, gid)
  // The parent may be the system's temporary directory, which must keep all of its permissions.
  const { mode } = await fs.promises.stat(dirname(path))
  if ((mode & 0o011) !== 0o011) await fs.promises.chmod(dirname(path), (mode & 0o7777) | 0o011)
}

/** Inverts one byte in the middle of what a file holds. Zeros at its end are reserved space. Returns the offset. */
export async function flipMiddleByte(path: string): Promise<number> {
  const bytes = await fs.promises.readFile(path)
  const offset =
    Math.max(
      0,
      bytes.findLastIndex((byte) => byte !== 0),
    ) >> 1
  bytes[offset]! ^= 0xff
  await fs.promises.writeFile(path, bytes)
  return offset
}
