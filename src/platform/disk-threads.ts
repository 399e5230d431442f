import { DiskThread } from './disk-thread.js'

/** As many as Node.js has, so that a snapshot and the ledger do not delay the journal. */
const MAX_THREADS = 4

interface Waiter {
  readonly only: DiskThread | undefined
  resolve(thread: DiskThread): void
}

/** Lends threads for calls of the file system, in the order of asking. It starts a further one only when all are busy. */
export class DiskThreads {
  readonly #idle: DiskThread[]
  /** Each is a call whose caller waits, so the callers' own limits bound this. */
  readonly #waiting: Waiter[] = []
  #count = 1
  #isStarting = false
  /** The thread that has opened each file. A worker closes its files when it ends, so it must know which are closed already. */
  readonly #openers = new Map<number, DiskThread>()

  private constructor(first: DiskThread) {
    this.#idle = [first]
  }

  /** Rejects if not even one thread starts, as in a host that forbids workers. */
  static async start(): Promise<DiskThreads> {
    const first = new DiskThread()
    await first.started
    return new DiskThreads(first)
  }

  open(path: string, flags: number, mode: number | undefined): Promise<number> {
    return this.run(async (thread) => {
      const descriptor = await thread.call<number>('openSync', path, flags, mode)
      this.#openers.set(descriptor, thread)
      return descriptor
    })
  }

  close(descriptor: number): Promise<void> {
    const opener = this.#openers.get(descriptor)
    this.#openers.delete(descriptor)
    return this.run((thread) => thread.call('closeSync', descriptor), opener)
  }

  async run<Result>(job: (thread: DiskThread) => Promise<Result>, only?: DiskThread): Promise<Result> {
    const thread = await this.#borrow(only)
    try {
      return await job(thread)
    } finally {
      this.#lend(thread)
    }
  }

  #borrow(only: DiskThread | undefined): DiskThread | Promise<DiskThread> {
    const at = this.#idle.findLastIndex((thread) => (only ?? thread) === thread)
    if (at >= 0) return this.#idle.splice(at, 1)[0]!
    return new Promise((resolve) => {
      this.#waiting.push({ only, resolve })
      this.#grow()
    })
  }

  #lend(thread: DiskThread): void {
    const at = this.#waiting.findIndex(({ only = thread }) => only === thread)
    if (at >= 0) this.#waiting.splice(at, 1)[0]!.resolve(thread)
    else this.#idle.push(thread)
  }

  #grow(): void {
    if (this.#isStarting || this.#count >= MAX_THREADS) return
    if (this.#waiting.some(({ only }) => only === undefined)) void this.#start()
  }

  async #start(): Promise<void> {
    this.#isStarting = true
    try {
      const thread = new DiskThread()
      await thread.started
      this.#count += 1
      this.#isStarting = false
      this.#lend(thread)
      this.#grow()
    } catch {
      // A process that is short of descriptors or memory goes on with the threads that it has.
      this.#isStarting = false
    }
  }
}
