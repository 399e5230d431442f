import { randomBytes } from 'node:crypto'
import fs from 'node:fs'
import { machineId } from './directory-place.js'
import { dataDirectoryCalls } from './file-calls.js'

const RUN_FILE = /^run-[0-9a-f]{16}$/
const MAX_TEXT_BYTES = 200
/** Types of file systems that answer at once, without a network: ext4, XFS, Btrfs, ZFS, F2FS, tmpfs, overlay. */
const LOCAL_TYPES: ReadonlySet<number> = new Set([
  0xef53, 0x58465342, 0x9123683e, 0x2fc12fc1, 0xf2f52010, 0x01021994, 0x794c7630,
])

/** How old an answer of `isThere` may be on a local disk. */
export const LOCAL_ANSWER_MS = 10

/**
 * The file `run-<16 hex digits>` in a data directory names the process that uses it. A process that takes the directory
 * removes the files of earlier ones. The lock of a shared file system may end while its holder is frozen. When the holder
 * wakes, it finds that its file is gone, and that another process has the directory.
 */
export class RunFile {
  private lastFoundMs = Number.NEGATIVE_INFINITY

  private constructor(
    private readonly path: string,
    /** An earlier process left its file behind, and nothing shows that it has ended. */
    readonly mayHaveWriter: boolean,
    private readonly isLocal: boolean,
  ) {}

  /** Call it with the lock, and before the directory is read. */
  static async take(directory: string): Promise<RunFile> {
    const earlier = (await fs.promises.readdir(directory)).filter((name) => RUN_FILE.test(name))
    const own = await describeProcess()
    const path = `${directory}/run-${randomBytes(8).toString('hex')}`
    await fs.promises.writeFile(path, own, { mode: 0o600 })
    let mayHaveWriter = false
    for (const name of earlier) {
      const text = await fs.promises.readFile(`${directory}/${name}`, 'utf8').catch(() => '')
      if (!hasEnded(text.slice(0, MAX_TEXT_BYTES), own)) mayHaveWriter = true
      await fs.promises.rm(`${directory}/${name}`, { force: true })
    }
    const { type } = await fs.promises.statfs(directory)
    return new RunFile(path, mayHaveWriter, process.platform === 'linux' && LOCAL_TYPES.has(type))
  }

  /**
   * Whether the run file still exists, checked after each journal write. On a local disk the answer is cached for
   * `LOCAL_ANSWER_MS`, since no process takes the directory from one that ran so recently.
   */
  isThere(): boolean | Promise<boolean> {
    if (!this.isLocal) return this.opens()
    const nowMs = performance.now()
    if (nowMs - this.lastFoundMs < LOCAL_ANSWER_MS) return true
    const isFound = fs.existsSync(this.path)
    if (isFound) this.lastFoundMs = nowMs
    return isFound
  }

  /** Checks by opening the file, which network file systems answer from their server instead of a cache. */
  private async opens(): Promise<boolean> {
    const calls = await dataDirectoryCalls()
    try {
      const descriptor = await calls.open(this.path, fs.constants.O_RDONLY)
      calls.close(descriptor).catch(() => undefined)
      return true
    } catch (error) {
      if (isGone(error as NodeJS.ErrnoException)) return false
      // The process may be out of descriptors, and this call needs none.
      return calls.access(this.path).then(
        () => true,
        (error: NodeJS.ErrnoException) => !isGone(error),
      )
    }
  }

  remove(): void {
    fs.rmSync(this.path, { force: true })
  }
}

function isGone({ code }: NodeJS.ErrnoException): boolean {
  return code === 'ENOENT' || code === 'ESTALE'
}

/** The machine id, boot id, PID namespace and process id, with '-' for any that the system does not report. */
async function describeProcess(): Promise<string> {
  const boot = await fs.promises.readFile('/proc/sys/kernel/random/boot_id', 'utf8').catch(() => '')
  const namespace = await fs.promises.readlink('/proc/self/ns/pid').catch(() => '')
  return [await machineId(), boot.trim(), namespace, String(process.pid)].map((part) => part || '-').join(' ')
}

/** Whether the process that left this text has ended for certain. */
function hasEnded(text: string, own: string): boolean {
  const [machine, boot, namespace, pid] = text.split(' ')
  const [ownMachine, ownBoot, ownNamespace, ownPid] = own.split(' ')
  if (pid === undefined || boot === '-') return false
  if (boot !== ownBoot) return machine === ownMachine && machine !== '-'
  return namespace === ownNamespace && (pid === ownPid || !isRunning(Number(pid)))
}

function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ESRCH'
  }
}
