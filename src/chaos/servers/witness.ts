import type { AppendFile, Disk } from '../../base/ports/environment.js'
import { readTextFile } from '../../base/util/text-file.js'
import type { HistoryLine } from '../core/history/records.js'
import { readWitnessLog, type WitnessLine } from '../core/history/witness-log.js'

const MAX_LOG_BYTES = 512 * 1024 * 1024

/** Returns the lines of a witness log, or undefined if the file does not exist. */
export async function readWitnessFile(disk: Disk, path: string): Promise<HistoryLine[] | undefined> {
  const text = await readTextFile(disk, path, MAX_LOG_BYTES)
  return text === undefined ? undefined : readWitnessLog(text)
}

/** Records what the workload of one server did and saw, in a file outside the data directory. */
export class Witness {
  private waiting: string[] = []
  private writing: Promise<void> | undefined

  private constructor(
    private readonly disk: Disk,
    private readonly path: string,
    private readonly file: AppendFile,
    /** Returns the milliseconds since the run began. */
    readonly now: () => number,
  ) {}

  static async open(disk: Disk, path: string, now: () => number): Promise<Witness> {
    const file = await disk.openAppend(path)
    // The previous process may have died in the middle of a line.
    if (file.size > 0) await file.append([Buffer.from('\n')], { durable: false })
    return new Witness(disk, path, file, now)
  }

  /** Returns what this process and its predecessors have written. */
  async read(): Promise<HistoryLine[]> {
    return (await readWitnessFile(this.disk, this.path)) ?? []
  }

  /** Resolves when the kernel has the lines, so that they survive SIGKILL. */
  async write(...lines: readonly WitnessLine[]): Promise<void> {
    for (const line of lines) this.waiting.push(`${JSON.stringify(line)}\n`)
    // The file takes one write at a time, so lines that arrive meanwhile are batched into the next write.
    while (this.writing) await this.writing
    if (this.waiting.length === 0) return
    const text = this.waiting.join('')
    this.waiting = []
    this.writing = this.file.append([Buffer.from(text)], { durable: false }).finally(() => {
      this.writing = undefined
    })
    await this.writing
  }
}
