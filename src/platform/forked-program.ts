import { type ChildProcess, type ForkOptions, fork } from 'node:child_process'
import { killAtExit } from './kill-at-exit.js'
import type { Answer, ProgramHandlers, Question } from './serve-parent.js'

const MAX_COMPLAINT_LENGTH = 4_000
/** How long a program that was asked to stop may take to close its journal. */
const STOP_MS = 5_000

/** A process died unexpectedly, did not answer, or could not do what the run requires. */
export class ProcessFailure extends Error {
  override readonly name = 'ProcessFailure'
}

export interface ForkedProgramOptions {
  /** The name of the program in error messages. */
  readonly id: string
  /** Its module, which calls `serveParent`. */
  readonly module: string | URL
  /** A program that does not answer for this long has hung. By default it may take any time. */
  readonly answerTimeoutMs?: number
  readonly onUnexpectedEnd?: (error: ProcessFailure) => void
}

interface OpenQuestion {
  resolve(result: unknown): void
  reject(error: Error): void
  readonly timer: NodeJS.Timeout | undefined
}

/** A module that runs in a child process, answers questions, and may be killed and launched again. */
export class ForkedProgram<Handlers extends ProgramHandlers, News = unknown> {
  /** Hears what the program passes to `reportToParent`. */
  onNews: ((news: News) => void) | undefined
  private child: ChildProcess | undefined
  private readonly waiting = new Map<number, OpenQuestion>()
  private lastId = 0

  constructor(private readonly options: ForkedProgramOptions) {}

  /** Undefined while the program does not run. */
  get pid(): number | undefined {
    return this.child?.pid
  }

  /** If `how` pipes the standard error, its end becomes part of the report of an unexpected exit. */
  launch(words: readonly string[] = [], how: ForkOptions = {}): this {
    const { id, module, onUnexpectedEnd } = this.options
    const child = fork(module, words, how)
    this.child = child
    // A suspended program would not notice that its parent has gone.
    killAtExit(child)
    let complaints = ''
    child.stderr?.on('data', (text: Uint8Array) => {
      complaints = (complaints + String(text)).slice(-MAX_COMPLAINT_LENGTH)
    })
    const died = (cause: string) => {
      if (this.child !== child) return
      this.child = undefined
      const failure = new ProcessFailure(`${id} died unasked (${cause})\n${complaints}`)
      this.rejectAll(failure)
      onUnexpectedEnd?.(failure)
    }
    child.on('message', (message: Answer<News>) => this.hear(message))
    child.on('error', (error) => died(error.message))
    child.on('exit', (code, signal) => died(signal ?? `code ${code}`))
    return this
  }

  /** @throws ProcessFailure when the program does not run, dies meanwhile, gives no answer, or answers with an error */
  ask<Name extends keyof Handlers & string>(
    name: Name,
    ...argument: Parameters<Handlers[Name]>
  ): Promise<Awaited<ReturnType<Handlers[Name]>>> {
    return this.askWithin(this.options.answerTimeoutMs, name, ...argument)
  }

  /** As `ask`, with a limit of its own. */
  async askWithin<Name extends keyof Handlers & string>(
    answerTimeoutMs: number | undefined,
    name: Name,
    ...[argument]: Parameters<Handlers[Name]>
  ): Promise<Awaited<ReturnType<Handlers[Name]>>> {
    const { child } = this
    const { id: program } = this.options
    if (!child?.connected) throw new ProcessFailure(`${program} is not running`)
    const id = ++this.lastId
    let timer: NodeJS.Timeout | undefined
    try {
      return await new Promise((resolve, reject) => {
        const silence = `${program} gave no answer to "${name}" within ${answerTimeoutMs} ms`
        if (answerTimeoutMs !== undefined)
          timer = setTimeout(() => reject(new ProcessFailure(silence)), answerTimeoutMs)
        this.waiting.set(id, { resolve, reject, timer })
        // A send fails only if the process has ended, which the exit handler reports.
        child.send({ id, name, argument } satisfies Question, () => undefined)
      })
    } finally {
      clearTimeout(timer)
      this.waiting.delete(id)
    }
  }

  /** Suspends or resumes the process. A resumed one gets the whole time again for each open question, since it could not work on them. */
  signal(name: 'SIGSTOP' | 'SIGCONT'): void {
    this.child?.kill(name)
    if (name === 'SIGCONT') for (const { timer } of this.waiting.values()) timer?.refresh()
  }

  /** Sends SIGKILL, and resolves when the process is gone. */
  kill(): Promise<void> {
    return this.end((child) => child.kill('SIGKILL'))
  }

  /** Lets the program end by itself, and kills it if that takes too long. */
  stop(): Promise<void> {
    return this.end((child) => {
      if (child.connected) child.disconnect()
      setTimeout(() => child.kill('SIGKILL'), STOP_MS).unref()
    })
  }

  private async end(cause: (child: ChildProcess) => void): Promise<void> {
    const { child } = this
    if (!child) return
    this.child = undefined
    const gone = new Promise((resolve) => child.once('exit', resolve))
    cause(child)
    await gone
    this.rejectAll(new ProcessFailure(`${this.options.id} was killed`))
  }

  private rejectAll(failure: ProcessFailure): void {
    for (const { reject } of this.waiting.values()) reject(failure)
  }

  private hear(message: Answer<News>): void {
    if ('news' in message) this.onNews?.(message.news)
    else if ('error' in message)
      this.waiting.get(message.id)?.reject(new ProcessFailure(`${this.options.id}: ${message.error}`))
    else this.waiting.get(message.id)?.resolve(message.result)
  }
}
