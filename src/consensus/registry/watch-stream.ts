import { OverloadedError } from '../../base/model/errors.js'
import { onAbort } from '../../base/util/abort.js'

/** The most changes queued for a reader. Beyond this its stream ends with OverloadedError, so no loss is silent. */
export const MAX_CHANGES_WAITING = 10_000

/** A bounded queue of changes for one reader, each delivered once, in order. */
export class WatchStream<T> implements AsyncIterableIterator<T> {
  private queue: T[] = []
  private taken = 0
  private readonly waiting: ((result: IteratorResult<T>) => void)[] = []
  private failure: Error | undefined
  private ended = false
  private readonly unlisten: () => void

  constructor(
    private readonly onEnd: (stream: WatchStream<T>) => void,
    signal: AbortSignal | undefined,
  ) {
    this.unlisten = onAbort(signal, () => this.end())
  }

  push(change: T): void {
    if (this.ended) return
    const reader = this.waiting.shift()
    if (reader !== undefined) {
      reader({ done: false, value: change })
      return
    }
    if (this.queue.length - this.taken >= MAX_CHANGES_WAITING) {
      this.failure = new OverloadedError(`a reader left ${MAX_CHANGES_WAITING} changes waiting`)
      this.end()
      return
    }
    this.queue.push(change)
  }

  /** Ends the stream. Changes that are already queued can still be read. */
  end(): void {
    if (this.ended) return
    this.ended = true
    this.unlisten?.()
    for (const reader of this.waiting.splice(0)) reader({ done: true, value: undefined })
    this.onEnd(this)
  }

  async next(): Promise<IteratorResult<T>> {
    if (this.taken < this.queue.length) {
      const value = this.queue[this.taken++]!
      if (this.taken * 2 > this.queue.length) {
        this.queue = this.queue.slice(this.taken)
        this.taken = 0
      }
      return { done: false, value }
    }
    if (this.failure) throw this.failure
    if (this.ended) return { done: true, value: undefined }
    return new Promise((resolve) => this.waiting.push(resolve))
  }

  async return(): Promise<IteratorResult<T>> {
    this.queue = []
    this.taken = 0
    this.end()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
