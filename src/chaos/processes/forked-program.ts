import { type ChildProcess, fork } from 'node:child_process'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline } from '../../base/util/deadline.js'
import type { Answer, Call, MethodTable } from './calls.js'

/** A program that does not answer for this long has hung, even on a busy machine. */
const ANSWER_TIMEOUT_MS = 90_000
const MAX_COMPLAINT_LENGTH = 4_000

/** A process died unexpectedly, did not answer, or could not do what the run requires. */
export class ProcessFailure extends Error {
  override readonly name = 'ProcessFailure'
}

export interface ForkedProgramOptions<News> {
  /** The name of the program in error messages. */
  readonly id: string
  /** Path of its module, which calls `serveCalls`. */
  readonly module: string
  readonly onNews: (news: News) => void
  readonly onUnexpectedEnd: (error: ProcessFailure) => void
}

interface Waiting {
  readonly resolve: (result: unknown) => void
  readonly reject: (error: Error) => void
}

/** A module that runs in a child process, which may be killed and launched again. */
export class ForkedProgram<Methods extends MethodTable, News> {
  private child: ChildProcess | undefined
  private readonly waiting = new Map<number, Waiting>()
  private lastId = 0
  private complaints = ''

  constructor(
    private readonly environment: Environment,
    private readonly options: ForkedProgramOptions<News>,
  ) {}

  /** Undefined while it does not run. */
  get pid(): number | undefined {
    return this.child?.pid
  }

  launch(): void {
    const { id, module, onUnexpectedEnd } = this.options
    const child = fork(module, [], { stdio: ['ignore', 'ignore', 'pipe', 'ipc'] })
    this.child = child
    child.stderr?.on('data', (text: Uint8Array) => {
      this.complaints = (this.complaints + String(text)).slice(-MAX_COMPLAINT_LENGTH)
    })
    child.on('message', (message: Answer<News>) => this.hear(message))
    child.on('error', (error) => onUnexpectedEnd(new ProcessFailure(`${id}: ${error.message}`)))
    child.on('exit', (code, signal) => {
      if (this.child !== child) return
      this.child = undefined
      const failure = new ProcessFailure(
        `${id} died unasked (${signal ?? `code ${code}`})\n${this.complaints}`,
      )
      this.rejectAll(failure)
      onUnexpectedEnd(failure)
    })
  }

  /** @throws ProcessFailure when it does not run, dies meanwhile, gives no answer, or answers with an error */
  async call<Name extends keyof Methods & string>(
    method: Name,
    params: Methods[Name]['params'],
  ): Promise<Methods[Name]['result']> {
    const { child } = this
    if (!child?.connected) throw new ProcessFailure(`${this.options.id} is not running`)
    const id = ++this.lastId
    const answer = new Promise((resolve, reject) => this.waiting.set(id, { resolve, reject }))
    const call: Call = { id, method, params }
    // A send fails only if the process has ended, which the exit handler reports.
    child.send(call, () => undefined)
    const deadline = new Deadline({
      environment: this.environment,
      timeoutMs: ANSWER_TIMEOUT_MS,
      expired: () =>
        new ProcessFailure(`${this.options.id} gave no answer to "${method}" within ${ANSWER_TIMEOUT_MS} ms`),
    })
    try {
      return await deadline.wait(answer)
    } finally {
      deadline.dispose()
      this.waiting.delete(id)
    }
  }

  /** Suspends or resumes the process. */
  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.child?.kill(name)
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  async kill(): Promise<void> {
    const { child } = this
    if (!child) return
    this.child = undefined
    const gone = new Promise<void>((resolve) => child.once('exit', () => resolve()))
    child.kill('SIGKILL')
    await gone
    this.rejectAll(new ProcessFailure(`${this.options.id} was killed`))
  }

  private rejectAll(failure: ProcessFailure): void {
    for (const { reject } of this.waiting.values()) reject(failure)
    this.waiting.clear()
  }

  private hear(message: Answer<News>): void {
    if ('news' in message) {
      this.options.onNews(message.news)
      return
    }
    const waiting = this.waiting.get(message.id)
    this.waiting.delete(message.id)
    if ('error' in message) waiting?.reject(new ProcessFailure(`${this.options.id}: ${message.error}`))
    else waiting?.resolve(message.result)
  }
}
