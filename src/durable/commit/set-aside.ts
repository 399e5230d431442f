import { FileNotFoundError } from '../../base/model/errors.js'
import { incarnationOfReplica, isReplicaId, type ReplicaId } from '../../base/model/identity.js'
import type { Disk } from '../../base/ports/environment.js'
import { readTextFile, writeTextFile } from '../../base/util/text-file.js'

/** A retired server writes its replica into a file of this name. The next start then begins as a new server. */
export const RETIRED_FILE = 'retired'
/** The replicas that this server was before it was retired, one a line. */
const FORMER_FILE = 'retired-before'
const MAX_FILE_BYTES = 64 * 1024
export const JOURNAL_FILE = /^(journal|snapshot)-/

/** Returns the directory in which a retired replica's journal is preserved. */
export function formerDirectory(directory: string, replica: ReplicaId): string {
  return `${directory}/retired-${incarnationOfReplica(replica)}`
}

/** The replicas that this server was before it was retired, in the order of their retirements. */
export async function formerReplicasOf(disk: Disk, directory: string): Promise<ReplicaId[]> {
  const text = (await readTextFile(disk, `${directory}/${FORMER_FILE}`, MAX_FILE_BYTES)) ?? ''
  return text.split('\n').filter(isReplicaId)
}

/**
 * Moves the journal aside if this server was retired, and must run before the journal is opened. After a crash, the
 * next start resumes the move. Returns the last retired replica.
 * @throws DirectoryInUseError, DiskError
 */
export async function setRetiredAside(disk: Disk, directory: string): Promise<ReplicaId | undefined> {
  await disk.makeDirectory(directory)
  const marker = `${directory}/${RETIRED_FILE}`
  const retired = (await readTextFile(disk, marker, MAX_FILE_BYTES))?.trim()
  if (retired === undefined || !isReplicaId(retired)) return (await formerReplicasOf(disk, directory)).at(-1)
  const lock = await disk.lock(directory)
  try {
    const former = formerDirectory(directory, retired)
    await disk.makeDirectory(former)
    for (const name of await disk.list(directory))
      if (JOURNAL_FILE.test(name)) await disk.rename(`${directory}/${name}`, `${former}/${name}`)
    await disk.syncDirectory(former)
    const replicas = new Set([...(await formerReplicasOf(disk, directory)), retired])
    await writeTextFile(disk, { directory, name: FORMER_FILE }, `${[...replicas].join('\n')}\n`)
    await disk.remove(marker)
    await disk.syncDirectory(directory)
  } finally {
    await lock.release()
  }
  return retired
}

/** A file for the operator, made from a preserved journal. */
export interface Report {
  readonly name: string
  readonly text: string
  /** Called once the file is in the data directory. */
  readonly announce: () => void
}

/** The names in a retired replica's directory. There are none if the operator has deleted it. @throws DiskError */
export async function preservedFiles(disk: Disk, directory: string, replica: ReplicaId): Promise<string[]> {
  return disk.list(formerDirectory(directory, replica)).catch((error: unknown) => {
    if (error instanceof FileNotFoundError) return []
    throw error
  })
}

/**
 * Gives the operator the reports of one step exactly once, because a report that returned after its deletion would be applied twice.
 * They are written beside the journal, then a marker named `step` is, and only then are they moved into the data directory. A later
 * call finishes that move, and returns the names that it could not announce. @throws DiskError, and whatever `make` throws
 */
export async function reportOnce(
  disk: Disk,
  {
    directory,
    replica,
    step,
  }: { readonly directory: string; readonly replica: ReplicaId; readonly step: string },
  make: () => Promise<readonly Report[]>,
): Promise<string[]> {
  const former = formerDirectory(directory, replica)
  const prefix = `${step}.`
  const staged = async () =>
    (await disk.list(former)).filter((name) => name.startsWith(prefix) && !name.endsWith('.tmp'))
  let reports: readonly Report[] = []
  if (!(await disk.list(former)).includes(step)) {
    reports = await make()
    for (const name of await staged()) await disk.remove(`${former}/${name}`)
    await disk.syncDirectory(former)
    for (const { name, text } of reports)
      await writeTextFile(disk, { directory: former, name: `${prefix}${name}` }, text)
    await writeTextFile(disk, { directory: former, name: step }, '')
  }
  const names = (await staged()).map((name) => name.slice(prefix.length))
  if (names.length === 0) return []
  // An earlier call may have failed before its marker was durable.
  await disk.syncDirectory(former)
  for (const name of names) await disk.rename(`${former}/${prefix}${name}`, `${directory}/${name}`)
  await disk.syncDirectory(directory)
  await disk.syncDirectory(former)
  for (const { announce } of reports) announce()
  return reports.length > 0 ? [] : names
}
