import { onAbort } from '../../base/util/abort.js'

/**
 * A stream that conflates changes: it yields each key that changed since the last read once, with the value at the
 * time of reading. A slow reader therefore costs at most one entry per key, and no queue can grow.
 */
export class ChangeStream<Key, Value> implements AsyncIterableIterator<Value> {
  /** At most one row for each item of the storage, removed when the reader has seen it. */
  private readonly changed = new Set<Key>()
  /** Wakes the blocked readers, in arrival order. */
  private readonly waiting: (() => void)[] = []
  private ended = false
  private readonly unlisten: () => void

  constructor(
    /** Returns the key's current value, or undefined if the reader's filter excludes the key. */
    private readonly read: (key: Key) => Value | undefined,
    private readonly onEnd: (stream: ChangeStream<Key, Value>) => void,
    signal: AbortSignal | undefined,
  ) {
    this.unlisten = onAbort(signal, () => this.end())
  }

  push(key: Key): void {
    if (this.ended) return
    this.changed.add(key)
    this.waiting.shift()?.()
  }

  end(): void {
    if (this.ended) return
    this.ended = true
    this.changed.clear()
    this.unlisten?.()
    for (const wake of this.waiting.splice(0)) wake()
    this.onEnd(this)
  }

  async next(): Promise<IteratorResult<Value>> {
    for (;;) {
      for (const key of this.changed) {
        this.changed.delete(key)
        const value = this.read(key)
        if (value !== undefined) return { done: false, value }
      }
      if (this.ended) return { done: true, value: undefined }
      await new Promise<void>((resolve) => this.waiting.push(resolve))
    }
  }

  async return(): Promise<IteratorResult<Value>> {
    this.end()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }
}
