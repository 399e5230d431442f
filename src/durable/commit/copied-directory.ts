import { ConfigError } from '../../base/model/errors.js'
import type { DirectoryPlace, Disk } from '../../base/ports/environment.js'

/**
 * An operator puts a file of this name into a directory that was moved. It says that the original is gone for good, and
 * the server goes on as the same replica. The next start removes the file, so it never applies to a later copy.
 */
export const MOVED_FILE = 'moved'
/** The other answer to `confirmMoves`: the original may still run. It too counts for one start. */
export const COPY_FILE = 'copy'
/** A restore of one server leaves this answer, so that the operator needs none. It says `COPY_FILE` wherever that is asked. */
export const RESTORED_FILE = 'restored'
/** A restore adds this file if the operator has said that the original is gone for good. The copy then reclaims its items unasked. */
export const ORIGINAL_GONE_FILE = 'original-gone'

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

/**
 * With `confirmMoves`, a directory becomes a copy only on the operator's word, because that cannot be undone. Returns
 * the files that have answered. @throws ConfigError
 */
export async function requireAnswer(disk: Disk, directory: string, move: Move): Promise<string[]> {
  const answers = (await disk.list(directory)).filter((name) => name === COPY_FILE || name === RESTORED_FILE)
  const saysCopy = answers.includes(COPY_FILE)
  if (saysCopy && (move === 'moved' || move === 'only-copy')) {
    const other = move === 'moved' ? `the file \`${MOVED_FILE}\`` : '`onlyCopy` (`only_copy` in config.json)'
    throw new ConfigError(
      `the file \`${COPY_FILE}\` in ${directory} contradicts ${other}: remove one of them`,
    )
  }
  if (move === 'none' && saysCopy)
    throw new ConfigError(
      `${directory} holds the file \`${COPY_FILE}\`, but the server cannot tell it from the original. ` +
        'Remove the file if the server last ran here. If this is a snapshot of another volume, copy its files into a new directory and start there',
    )
  if (move === 'copied' && answers.length === 0)
    throw new ConfigError(
      `${directory} was moved, copied or restored since the server last ran, and its data is unchanged. ` +
        'Create an empty file in it, without an ending such as .txt, and start again. ' +
        `Name it \`${MOVED_FILE}\` if the original will never run again: the server then keeps everything. ` +
        `Name it \`${COPY_FILE}\` if the original may run: the server then gives up its rights to items, its checkpoints and its vote. ` +
        'If no copy ever runs, as with the volume of a container, set `onlyCopy` (`only_copy` in config.json) instead, or the variable SILO_MESH_ONLY_COPY=true',
    )
  return answers
}
