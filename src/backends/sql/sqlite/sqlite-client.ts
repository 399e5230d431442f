import { Worker } from 'node:worker_threads'
import { ConfigError } from '../../../base/model/errors.js'
import { detached, type SqliteAnswer, type SqliteCall } from './sqlite-calls.js'
import { errorFrom } from './sqlite-errors.js'

interface Waiting {
  readonly resolve: (value: never) => void
  readonly reject: (error: Error) => void
}

/** The thread of SQLite, as the thread of the game sees it. */
export class SqliteClient {
  /** Calls without an answer. A node has a few at a time. */
  private readonly calls = new Map<number, Waiting>()
  /** One for each session, removed with it. */
  private readonly listeners = new Map<number, () => void>()
  private readonly worker = startThread()
  private lastId = 0
  private failure: Error | undefined

  private constructor() {
    this.worker.on('message', (answer: SqliteAnswer) => this.heard(answer))
    this.worker.on('error', (error: Error) => this.end(error))
    this.worker.on('exit', () => this.end(new Error('the thread of SQLite has ended')))
    // The worker keeps the process alive only while a call is pending.
    this.worker.unref()
  }

  /** The worker is shared by the whole process, because it is slow to start. */
  static get shared(): SqliteClient {
    if (!running || running.failure) running = new SqliteClient()
    return running
  }

  /** Returns the number of a session. `onNews` is called until `forget`. */
  add(onNews: () => void): number {
    const session = ++this.lastId
    this.listeners.set(session, onNews)
    return session
  }

  forget(session: number): void {
    this.listeners.delete(session)
  }

  call<Value>(call: Omit<SqliteCall, 'id'>): Promise<Value> {
    return new Promise((resolve, reject) => {
      if (this.failure) throw this.failure
      const id = ++this.lastId
      this.calls.set(id, { resolve, reject })
      this.worker.ref()
      this.worker.postMessage({ ...call, id, given: detached(call.given) })
    })
  }

  private heard(answer: SqliteAnswer): void {
    if ('changed' in answer) {
      this.listeners.get(answer.changed)?.()
      return
    }
    const waiting = this.calls.get(answer.id)
    this.calls.delete(answer.id)
    if (this.calls.size === 0) this.worker.unref()
    if ('error' in answer) waiting?.reject(errorFrom(answer.error))
    else waiting?.resolve(answer.value as never)
  }

  private end(error: Error): void {
    this.failure ??= error
    for (const { reject } of this.calls.values()) reject(error)
    this.calls.clear()
  }
}

let running: SqliteClient | undefined

/** @throws ConfigError */
function startThread(): Worker {
  try {
    return new Worker(new URL('./sqlite-thread.js', import.meta.url))
  } catch (cause) {
    throw new ConfigError(
      `SqliteBackend: this process cannot start the worker thread in which SQLite runs (${String(cause)}). Let the host allow worker threads, or use another backend`,
      { cause },
    )
  }
}
