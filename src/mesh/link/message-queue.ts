import { PART_BYTES, partAt } from '../../base/codec/parts.js'
import { MAX_MESSAGE_BYTES } from '../../base/codec/wire-value.js'

/** A first-in first-out queue of messages that knows its bytes; taking from the front costs nothing. */
export class MessageQueue {
  private items: Uint8Array[] = []
  private head = 0
  /** Bytes of the first message that have been taken, when it is taken in parts. */
  private partsTaken = 0
  bytes = 0

  get length(): number {
    return this.items.length - this.head
  }

  /** Bytes of the largest message that waits; 0 when none does. */
  get largest(): number {
    let largest = 0
    for (let at = this.head; at < this.items.length; at++) largest = Math.max(largest, this.items[at]!.length)
    return largest
  }

  some(matches: (message: Uint8Array) => boolean): boolean {
    for (let at = this.head; at < this.items.length; at++) if (matches(this.items[at]!)) return true
    return false
  }

  push(message: Uint8Array): void {
    this.items.push(message)
    this.bytes += message.length
  }

  /**
   * Takes from the front as many as fit `maxBytes` (but one at least) and `maxMessages`. Of a message above
   * `MAX_MESSAGE_BYTES` it takes one part, and a message that `goesAlone` is never taken with another.
   */
  take(maxBytes: number, maxMessages: number, goesAlone?: (message: Uint8Array) => boolean): Uint8Array[] {
    const first = this.items[this.head]
    if (first !== undefined && first.length > MAX_MESSAGE_BYTES) return [this.takePart(first)]
    let count = 0
    let taken = 0
    while (count < this.length && count < maxMessages) {
      const message = this.items[this.head + count]!
      if (count > 0 && taken + message.length > maxBytes) break
      const isAlone = goesAlone?.(message) === true
      if (count > 0 && isAlone) break
      taken += message.length
      count += 1
      if (isAlone) break
    }
    const messages = this.items.slice(this.head, this.head + count)
    this.bytes -= taken
    this.advance(count)
    return messages
  }

  private takePart(message: Uint8Array): Uint8Array {
    const part = partAt(message, this.partsTaken)
    const before = this.partsTaken
    this.partsTaken = Math.min(message.length, before + PART_BYTES)
    this.bytes -= this.partsTaken - before
    if (this.partsTaken === message.length) {
      this.partsTaken = 0
      this.advance(1)
    }
    return part
  }

  private advance(count: number): void {
    this.head += count
    // Compact the array once more than half of it is consumed, which keeps the amortised cost constant.
    if (this.head * 2 < this.items.length) return
    this.items = this.items.slice(this.head)
    this.head = 0
  }

  clear(): void {
    this.items = []
    this.head = 0
    this.partsTaken = 0
    this.bytes = 0
  }
}
