import type { DirectoryPlace, Disk } from '../../base/ports/environment.js'

/**
 * An operator puts a file of this name into a directory that was moved. It says that the original is gone for good, and
 * the server goes on as the same replica. The next start removes the file, so it never applies to a later copy.
 */
export const MOVED_FILE = 'moved'

/**
 * What has happened to a data directory since its server last ran. With 'only-copy' that does not matter, because the
 * operator has declared that no original can be running.
 */
export type Move = 'none' | 'moved' | 'copied' | 'only-copy'

/** Whether these are different directories, in which case the process that used the first may still write there. */
export function isElsewhere(before: DirectoryPlace, now: DirectoryPlace): boolean {
  const differs = (part: 'machine' | 'node' | 'born') =>
    before[part] !== '' && now[part] !== '' && before[part] !== now[part]
  return differs('machine') || differs('node') || differs('born') || haveOtherAdapters(before, now)
}

/**
 * Detects a cloned machine. A machine may gain or lose a network adapter, but a clone shares none with its original.
 */
function haveOtherAdapters(
  { adapters: before = '' }: DirectoryPlace,
  { adapters: now = '' }: DirectoryPlace,
): boolean {
  const known = new Set(now.split(' '))
  return before !== '' && now !== '' && !before.split(' ').some((adapter) => known.has(adapter))
}

/** Detects a move or copy. `before` is where the directory was when its journal was last written. */
export async function findMove(
  disk: Disk,
  directory: string,
  before: DirectoryPlace | undefined,
  now: DirectoryPlace,
): Promise<Move> {
  if ((await disk.list(directory)).includes(MOVED_FILE)) return 'moved'
  return before !== undefined && isElsewhere(before, now) ? 'copied' : 'none'
}
