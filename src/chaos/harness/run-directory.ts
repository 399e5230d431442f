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
 * The directory of one run, with a record of its processes. A server exits when its harness dies, but a frozen one
 * cannot, so the next run uses the record to end such processes.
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

  /** Records a process, by default the current one. */
  add(pid?: number): Promise<void> {
    const recorded = recordProcess(pid)
    if (!recorded) return Promise.resolve()
    const line = Buffer.from(`${JSON.stringify(recorded)}\n`)
    const written = this.last.then(() => this.record.append([line], { durable: false }))
    // The caller handles a failure, which must not affect later writes.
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
    // A run whose record has no first line is just starting, or has been kept on purpose.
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
    // The harness died in the middle of this line.
    return []
  }
}
