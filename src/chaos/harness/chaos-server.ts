import { extname } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Environment } from '../../base/ports/environment.js'
import { ForkedProgram, type ProcessFailure } from '../../platform/forked-program.js'
import { copyTree } from '../../platform/temporary-directory.js'
import type { Caller, MethodTable } from '../processes/calls.js'
import type { Methods, Progress, StartParams } from '../servers/messages.js'

/** A server that does not answer for this long has hung, even on a busy machine. */
const ANSWER_TIMEOUT_MS = 90_000
/** A new server loads the whole mesh while its clients work, and shares the cores with all other servers. */
const LOAD_TIMEOUT_MS = 600_000

/** Returns the path of a module relative to another one, with the same extension, whether compiled or not. */
export function moduleBeside(url: string, name: string): string {
  return fileURLToPath(new URL(`${name}${extname(url)}`, url))
}

export interface ChaosServerOptions {
  readonly environment: Environment
  readonly module: string
  readonly params: Omit<StartParams, 'routes' | 'found' | 'isKeeper' | 'isToRepeat'>
  readonly ways: () => Pick<StartParams, 'routes' | 'backend' | 'game' | 'isKeeper'>
  /**
   * Receives the id of each process as soon as it runs, so that the process can be ended even if the harness dies.
   */
  readonly onLaunch: (pid: number) => Promise<void>
  /** Is called just before a process is killed without warning. */
  readonly onCrash: () => void
  /** Is called when the process is gone, and when its successor listens. */
  readonly onGone: (isGone: boolean) => void
  readonly onUnexpectedEnd: (error: ProcessFailure) => void
}

/** One server: its process, which may be killed, frozen and started again. */
export class ChaosServer {
  /** The port at which the server listens, or undefined while it does not. */
  port: number | undefined
  isFrozen = false
  /** Whether the server takes players. */
  isPlaying = false
  /** Whether the server's clients are blocked by a full disk. */
  isStalled = false
  /** See `StartParams`. A change takes effect at the next start. */
  previous: string | undefined
  hasTiers = false
  /** When the server last reported progress, by the monotonic clock. */
  lastNewsMs = 0
  private operationsBefore = 0
  private operationsNow = 0
  private readonly program: ForkedProgram<Record<string, (params: unknown) => unknown>, Progress>

  constructor(private readonly options: ChaosServerOptions) {
    const { environment, module, params, onUnexpectedEnd } = options
    this.program = new ForkedProgram({
      id: params.serverId,
      module,
      answerTimeoutMs: ANSWER_TIMEOUT_MS,
      onUnexpectedEnd,
    })
    this.program.onNews = ({ operations }) => {
      this.operationsNow = operations
      this.lastNewsMs = environment.clock.monotonicMs()
    }
  }

  get id(): string {
    return this.options.params.serverId
  }

  get dataDir(): string {
    return this.options.params.dataDir
  }

  get witnessLog(): string {
    return this.options.params.witnessLog
  }

  get operations(): number {
    return this.operationsBefore + this.operationsNow
  }

  get pid(): number | undefined {
    return this.program.pid
  }

  get isRunning(): boolean {
    return this.program.pid !== undefined
  }

  async start({ found = false, isToRepeat = true } = {}): Promise<void> {
    const { params, ways, onLaunch } = this.options
    this.program.launch([], { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
    const { pid } = this.program
    if (pid !== undefined) await onLaunch(pid)
    const { port } = await this.call('start', {
      ...params,
      ...ways(),
      previous: this.previous,
      hasTiers: this.hasTiers,
      found,
      isToRepeat,
    })
    this.port = port
    this.options.onGone(false)
  }

  /** Restarts the server and its workload. */
  async resume({ isToRepeat = true } = {}): Promise<void> {
    await this.start({ isToRepeat })
    await this.play()
  }

  async play(): Promise<void> {
    await this.call('play', undefined)
    this.isPlaying = true
  }

  /** Resolves when a new server has loaded the mesh. */
  async load(): Promise<void> {
    await this.program.askWithin(LOAD_TIMEOUT_MS, 'ready', undefined)
  }

  /** Stops the server cleanly, as for an update. */
  async stop(): Promise<void> {
    this.isPlaying = false
    await this.call('rest', undefined)
    await this.call('stop', undefined)
    await this.end()
  }

  /** Has the server leave the mesh, and ends its process. Returns why it has not left, or null. */
  async depart(): Promise<string | null> {
    this.isPlaying = false
    await this.call('rest', undefined)
    await this.call('conclude', undefined)
    const notLeft = await this.call('depart', undefined)
    await this.end()
    return notLeft
  }

  /** Copies the data directory while the process is frozen, which is equivalent to a snapshot of a volume. */
  async copyTo(path: string): Promise<void> {
    this.freeze()
    try {
      await copyTree(this.dataDir, path)
    } finally {
      this.thaw()
    }
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  kill(): Promise<void> {
    if (this.isRunning) this.options.onCrash()
    return this.end()
  }

  private async end(): Promise<void> {
    this.isPlaying = false
    await this.program.kill()
    this.options.onGone(true)
    this.port = undefined
    this.isFrozen = false
    this.operationsBefore += this.operationsNow
    this.operationsNow = 0
  }

  freeze(): void {
    this.isFrozen = true
    this.program.signal('SIGSTOP')
  }

  thaw(): void {
    this.isFrozen = false
    this.program.signal('SIGCONT')
  }

  /** Gives access to the calls that only the workload of this server answers. */
  calling<Own extends MethodTable>(): Caller<Own> {
    return { call: (method, params) => this.program.ask(method, params) }
  }

  call<Name extends keyof Methods & string>(
    method: Name,
    params: Methods[Name]['params'],
  ): Promise<Methods[Name]['result']> {
    return this.calling<Methods>().call(method, params)
  }
}
