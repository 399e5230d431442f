import type fs from 'node:fs'
import { type MessagePort, Worker } from 'node:worker_threads'

/** Larger reads and writes go in several calls. The memory counts only as far as it has been used. */
const BUFFER_BYTES = 4 * 1024 * 1024

/** Bun and Deno have no pool of four threads, and their workers need not share the descriptors of files. */
export const NEEDS_DISK_THREADS = !process.versions.bun && !process.versions.deno

type SyncName = Extract<keyof typeof fs, `${string}Sync`>

interface Request {
  readonly name: SyncName
  readonly args: readonly unknown[]
}

interface Answer {
  readonly result?: unknown
  /** A copy of an error keeps its message, but not fields such as `code`. */
  readonly error?: Error
  readonly fields?: object
}

/** The whole program of a thread. It is passed as text, because loading a file could wait for the very disk that hangs. */
function serve(files: typeof fs, port: MessagePort, isBusy: Int32Array): void {
  port.on('message', ({ args, name }: Request) => {
    let answer: Answer
    try {
      answer = { result: Reflect.apply(files[name], files, args) }
    } catch (error) {
      answer = { error: error as Error, fields: Object.fromEntries(Object.entries(error as Error)) }
    }
    Atomics.store(isBusy, 0, 0)
    Atomics.notify(isBusy, 0)
    port.postMessage(answer)
  })
}

const PROGRAM = `const { parentPort, workerData } = require('node:worker_threads');
(${serve})(require('node:fs'), parentPort, workerData)`

/**
 * Makes one call of `node:fs` at a time on a thread of its own. An asynchronous call would take one of the four threads that
 * Node.js shares among all files and name lookups of the process, and keep it for as long as its disk hangs.
 */
export class DiskThread {
  /** The threads that have a call. Each is removed with its answer. */
  static readonly #busy = new Set<DiskThread>()
  /** Settles once the thread has started. A call may come earlier. */
  readonly started: Promise<void>
  /** Set once the thread has ended. Each call then fails with it, as on a failed disk. */
  #failure: Error | undefined
  /** Both sides see this memory, whereas a message would copy the whole slab in which a chunk lies. */
  readonly #buffer = new Uint8Array(new SharedArrayBuffer(BUFFER_BYTES))
  readonly #isBusy = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT))
  readonly #worker: Worker
  #pending: { resolve(result: unknown): void; reject(error: Error): void } | undefined

  constructor() {
    this.#worker = new Worker(PROGRAM, {
      eval: true,
      workerData: this.#isBusy,
      // The game's loaders and agents have no business here.
      execArgv: [],
      env: {},
    })
    this.#worker.on('message', (answer: Answer) => this.#settle(answer))
    this.started = new Promise((resolve, reject) => {
      this.#worker.once('online', () => {
        if (!this.#pending) this.#worker.unref()
        resolve()
      })
      this.#worker.on('error', (error) => {
        this.#failure = error
        reject(error)
        this.#settle({ error })
      })
    })
  }

  static get isAnyBusy(): boolean {
    return DiskThread.#busy.size > 0
  }

  call<Result>(name: SyncName, ...args: readonly unknown[]): Promise<Result> {
    if (this.#failure) return Promise.reject(this.#failure)
    return new Promise((resolve, reject) => {
      Atomics.store(this.#isBusy, 0, 1)
      this.#worker.postMessage({ name, args } satisfies Request)
      this.#pending = { resolve, reject }
      DiskThread.#busy.add(this)
      this.#worker.ref()
    })
  }

  /** Resolves with the number of bytes that the file has taken, which may be fewer than all. */
  write(descriptor: number, chunks: readonly Uint8Array[], position: number | null): Promise<number> {
    let length = 0
    for (const chunk of chunks) {
      const part = chunk.subarray(0, BUFFER_BYTES - length)
      this.#buffer.set(part, length)
      length += part.length
    }
    return this.call('writeSync', descriptor, this.#buffer, 0, length, position)
  }

  /** Resolves with the number of bytes that were read. */
  async read(descriptor: number, into: Uint8Array, position: number): Promise<number> {
    const wanted = Math.min(into.length, BUFFER_BYTES)
    const length = await this.call<number>('readSync', descriptor, this.#buffer, 0, wanted, position)
    into.set(this.#buffer.subarray(0, length))
    return length
  }

  /** Blocks until the current call has ended. An exit would otherwise end the thread before it has begun that call. */
  finishNow(limitMs: number): void {
    if (!this.#failure) Atomics.wait(this.#isBusy, 0, 1, limitMs)
  }

  #settle({ error, fields, result }: Answer): void {
    const pending = this.#pending
    this.#pending = undefined
    DiskThread.#busy.delete(this)
    this.#worker.unref()
    if (error) pending?.reject(Object.assign(error, fields))
    else pending?.resolve(result)
  }
}
