import { fstatSync, write, writeSync } from 'node:fs'
import { promisify } from 'node:util'
import type { Logger } from '../base/model/logger.js'
import { DiskThread, NEEDS_DISK_THREADS } from './disk-thread.js'

/** Lines beyond this are left out while the file takes none. */
const MAX_QUEUED_BYTES = 1024 * 1024
/** How long an exit waits for the lines that are being written. */
const EXIT_WAIT_MS = 5_000

export interface FileWrites {
  /** Resolves with the number of bytes that the file has taken. */
  write(bytes: Uint8Array): Promise<number>
  writeSync(bytes: Uint8Array): void
}

/**
 * A log in a file, which may be on the very disk whose sickness it reports. Node's own stream would then block the event loop,
 * or throw. pino's asynchronous destination would retry a full disk for ever at the exit.
 */
export class LogFile {
  private queued: Uint8Array[] = []
  private queuedBytes = 0
  private lostLines = 0
  private isWriting = false
  private isExiting = false

  constructor(
    private readonly file: FileWrites,
    /** Is told when the file works again after lines were left out. */
    private readonly onLost: (lines: number) => void,
  ) {}

  write(line: string): void {
    const bytes = Buffer.from(line)
    if (this.queuedBytes > MAX_QUEUED_BYTES) this.lostLines++
    else {
      this.queued.push(bytes)
      this.queuedBytes += bytes.length
    }
    if (this.isExiting) this.flush()
    else if (!this.isWriting) void this.drain()
  }

  /** Writes the rest as the process exits, and from then on each line at once, since later listeners of the exit may log. */
  exit(): void {
    this.isExiting = true
    this.flush()
  }

  flush(): void {
    try {
      if (this.queuedBytes > 0) this.file.writeSync(Buffer.concat(this.queued))
      this.queued = []
      this.queuedBytes = 0
    } catch {
      // The log is the only place in which this could be reported.
    }
  }

  private async drain(): Promise<void> {
    this.isWriting = true
    let rest: Uint8Array = Buffer.concat(this.queued)
    this.queued = []
    this.queuedBytes = 0
    try {
      while (rest.length > 0) rest = rest.subarray(await this.file.write(rest))
    } catch {
      // The next line tries again.
      this.queued.unshift(rest)
      this.queuedBytes += rest.length
      return
    } finally {
      this.isWriting = false
    }
    if (this.queuedBytes > 0) void this.drain()
    const { lostLines } = this
    this.lostLines = 0
    if (lostLines > 0) this.onLost(lostLines)
  }
}

let ofProcess: LogFile | undefined

export function writeStandardError(text: string): void {
  ;(ofProcess ?? process.stderr).write(text)
}

/** From now on, queues what this package writes to standard error, if that is a file. A signal that kills the process loses the queue. */
export function queueStandardError(logger: Logger): void {
  // The stream of a worker thread leads to its parent, and has no descriptor.
  const { fd } = process.stderr
  // After a plain stat of a pipe, imports would not follow the symbolic links of pnpm (nodejs/node#51142).
  if (ofProcess || fd === undefined || !fstatSync(fd, { bigint: true }).isFile()) return
  // The log shares no thread with the data directory, whose hang it has to report.
  const thread = threadOfLog(logger)
  thread?.started.catch((error: unknown) => {
    ofProcess?.flush()
    ofProcess = undefined
    logger.error(
      { error },
      'the log has no thread of its own, so a hung disk under it would freeze the process',
    )
  })
  const file: FileWrites = {
    write: async (bytes) =>
      thread?.write(fd, [bytes], null) ?? (await promisify(write)(fd, bytes)).bytesWritten,
    writeSync: (bytes) => void writeSync(fd, bytes),
  }
  const log = new LogFile(file, (lines) =>
    logger.error({ lines }, 'this log lacks lines, because its file could not be written'),
  )
  process.once('exit', () => {
    thread?.finishNow(EXIT_WAIT_MS)
    log.exit()
  })
  ofProcess = log
}

/** Undefined where the log uses the threads that the whole process shares. */
function threadOfLog(logger: Logger): DiskThread | undefined {
  try {
    return NEEDS_DISK_THREADS ? new DiskThread() : undefined
  } catch (error) {
    logger.warn(
      { error },
      'this process cannot start a worker thread, so the log shares the threads of Node.js',
    )
    return undefined
  }
}
