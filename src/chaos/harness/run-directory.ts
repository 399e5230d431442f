import type { AppendFile, Disk } from '../../base/ports/environment.js'
import { readTextFile } from '../../base/util/text-file.js'
import {
  isRunning,
  killRecorded,
  type RecordedProcess,
  recordProcess,
} from '../../platform/recorded-process.js'
import {
  makeTemporaryDirectory,
  removeTree,
  temporaryDirectories,
} from '../../platform/temporary-directory.js'

const PREFIX = 'silo-mesh-chaos-'
const RECORD = 'processes'
const MAX_RECORD_BYTES = 1024 * 1024

/**
 * The directory of one run, with a record of its processes. A server ends with its harness, but a frozen one cannot. So
 * the next run ends what a killed harness has left.
 */
export class RunDirectory {
  /** The file takes one write at a time. */
  private last: Promise<void> = Promise.resolve()

  private constructor(
    readonly path: string,
    private readonly record: AppendFile,
  ) {}

  static async make(disk: Disk): Promise<RunDirectory> {
    const path = await makeTemporaryDirectory(PREFIX)
    const directory = new RunDirectory(path, await disk.openAppend(`${path}/${RECORD}`))
    await directory.add()
    return directory
  }

  /** Writes a process down; by default this one. */
  add(pid?: number): Promise<void> {
    const recorded = recordProcess(pid)
    if (!recorded) return Promise.resolve()
    const line = Buffer.from(`${JSON.stringify(recorded)}\n`)
    const written = this.last.then(() => this.record.append([line], { durable: false }))
    // A failure is its caller's.
    this.last = written.catch(() => undefined)
    return written
  }

  /** Removes only the record of processes. Without a record, later runs leave the directory alone. */
  async keep(disk: Disk): Promise<void> {
    await this.record.close()
    await disk.remove(`${this.path}/${RECORD}`)
  }

  async remove(): Promise<void> {
    await this.record.close()
    await removeTree(this.path)
  }
}

/** Ends the processes of runs whose harness is gone, and removes their directories. Returns how many processes ran. */
export async function clearOldRuns(disk: Disk): Promise<number> {
  let ended = 0
  for (const path of await temporaryDirectories(PREFIX)) {
    const text = await readTextFile(disk, `${path}/${RECORD}`, MAX_RECORD_BYTES)
    const [harness, ...servers] = (text ?? '').split('\n').flatMap(parse)
    // Without a first line it has just begun.
    if (!harness || isRunning(harness)) continue
    ended += servers.filter(killRecorded).length
    await removeTree(path)
  }
  return ended
}

function parse(line: string): RecordedProcess[] {
  try {
    const { pid, start } = JSON.parse(line)
    return Number.isInteger(pid) && pid > 1 && typeof start === 'string' ? [{ pid, start }] : []
  } catch {
    // Cut off by the death of the harness.
    return []
  }
}
