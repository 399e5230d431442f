import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { killAtExit } from './kill-at-exit.js'
import { takesConnections } from './takes-connections.js'

/** The interval between checks of whether a server accepts connections. */
const LOOK_MS = 20
/** A server that does not answer for so long has failed. */
const START_TIMEOUT_MS = 60_000
const MAX_COMPLAINT_LENGTH = 2_000
/** PostgreSQL refuses to start until the last process of a killed predecessor has ended. */
const STILL_IN_USE = /pre-existing shared memory block/
const HOST = '127.0.0.1'

export interface ProgramOptions {
  /** Looked up in PATH. */
  readonly program: string
  readonly words: readonly string[]
  /** The local port at which the program accepts connections once it is ready. */
  readonly port: number
  /** As whom it runs; default: as this process. */
  readonly user?: SystemUser | undefined
}

/** A user of the operating system. */
export interface SystemUser {
  readonly uid: number
  readonly gid: number
}

/** A third-party server in a process of its own, which can be killed and restarted. */
export class ServerProgram {
  private child: ChildProcess | undefined

  constructor(private readonly options: ProgramOptions) {}

  /** Resolves when it takes connections. @throws Error with what it has said, when it ends before */
  async start(): Promise<void> {
    const endMs = performance.now() + START_TIMEOUT_MS
    for (;;) {
      try {
        return await this.startOnce(endMs)
      } catch (error) {
        if (!STILL_IN_USE.test(String(error)) || performance.now() > endMs) throw error
        await delay(LOOK_MS)
      }
    }
  }

  private async startOnce(endMs: number): Promise<void> {
    const { port, program, user, words } = this.options
    const child = spawn(program, words, { ...user, stdio: ['ignore', 'pipe', 'pipe'] })
    this.child = child
    killAtExit(child)
    let said = ''
    const hear = (text: Uint8Array) => {
      said = (said + String(text)).slice(-MAX_COMPLAINT_LENGTH)
    }
    child.stdout.on('data', hear)
    child.stderr.on('data', hear)
    let failure: Error | undefined
    child.once('error', (error: NodeJS.ErrnoException) => {
      const reason = error.code === 'ENOENT' ? 'is not installed' : `does not start: ${error.message}`
      failure = new Error(`the program ${program} ${reason}`)
    })
    child.once('close', () => {
      failure ??= new Error(`${program} has ended: ${said}`)
    })
    while (!(await takesConnections({ host: HOST, port }))) {
      if (failure) throw failure
      if (performance.now() > endMs) throw new Error(`${program} takes no connections: ${said}`)
      await delay(LOOK_MS)
    }
  }

  /** Its process, and those that it has started: PostgreSQL has one for each connection. */
  async processes(): Promise<number[]> {
    const pid = this.child?.pid
    if (pid === undefined) return []
    // Without a match pgrep fails.
    const children = await runProgram('pgrep', ['-P', String(pid)]).catch(() => '')
    return [pid, ...children.split('\n').filter(Boolean).map(Number)]
  }

  /** Sends the signal to all of the program's processes. */
  async signal(name: 'SIGSTOP' | 'SIGCONT' | 'SIGKILL'): Promise<void> {
    for (const pid of await this.processes()) {
      try {
        process.kill(pid, name)
      } catch {
        // It has ended meanwhile.
      }
    }
  }

  /** SIGKILL. Resolves when the process is gone. */
  async kill(): Promise<void> {
    const { child } = this
    this.child = undefined
    if (child?.pid === undefined || child.exitCode !== null || child.signalCode !== null) return
    const gone = new Promise((resolve) => child.once('exit', resolve))
    child.kill('SIGKILL')
    await gone
  }
}

/** Runs a program to its end, and returns its standard output. @throws Error with its standard error */
export function runProgram(program: string, words: readonly string[], user?: SystemUser): Promise<string> {
  return new Promise((resolve, reject) => {
    execFile(program, words, { ...user }, (error, output, complaint) => {
      if (!error) resolve(output)
      else if ((error as NodeJS.ErrnoException).code === 'ENOENT')
        reject(new Error(`the program ${program} is not installed`))
      else reject(new Error(`${program} has failed: ${complaint.slice(-MAX_COMPLAINT_LENGTH)}`))
    })
  })
}

/** Some programs refuse to run as root. */
export function isRoot(): boolean {
  return process.getuid?.() === 0
}

/** Another user, for a program that refuses to run as root; undefined when this process is not root. */
export async function userInsteadOfRoot(name: string): Promise<SystemUser | undefined> {
  if (!isRoot()) return undefined
  const [uid, gid] = await Promise.all(['-u', '-g'].map((flag) => runProgram('id', [flag, name])))
  return { uid: Number(uid), gid: Number(gid) }
}
