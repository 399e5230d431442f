import { execFile } from 'node:child_process'
import type { StatsFs } from 'node:fs'
import { promisify } from 'node:util'
import type { DiskSpace } from '../base/ports/environment.js'
import { remember } from '../base/util/remember.js'
import type { FileCalls } from './file-calls.js'

/** Linux's type of the file systems whose drivers choose both sizes freely, such as virtiofs. */
const FUSE = 0x65735546
const MAX_REMEMBERED = 64

/** The size of a fragment by directory, for versions of Node.js that do not report it. */
const asked = new Map<string, Promise<number | undefined>>()

/** The space of the file system that holds a directory, or undefined if the system does not report it. */
export async function diskSpace(
  calls: Pick<FileCalls, 'statfs'>,
  directory: string,
): Promise<DiskSpace | undefined> {
  const found = await calls.statfs(directory).catch(() => undefined)
  if (!found || found.blocks === 0) return undefined
  const unit = await fragmentBytes(directory, found)
  if (unit === undefined) return undefined
  return { freeBytes: found.bavail * unit, totalBytes: found.blocks * unit }
}

/** The counts are in fragments. `bsize` is the best size for a transfer, which is 256 times as much on virtiofs. */
async function fragmentBytes(
  directory: string,
  { bsize, frsize, type }: StatsFs & { readonly frsize?: number },
): Promise<number | undefined> {
  if (frsize) return frsize
  if (type !== FUSE) return bsize
  const answer = asked.get(directory) ?? askStat(directory)
  remember(asked, directory, answer, MAX_REMEMBERED)
  return answer
}

/** Without that program, the space is unknown. */
function askStat(directory: string): Promise<number | undefined> {
  return promisify(execFile)('stat', ['-f', '-c', '%S', '--', directory]).then(
    ({ stdout }) => Number(stdout) || undefined,
    () => undefined,
  )
}
