/** A caller that waits for the write with a given sequence number. */
export interface QueuedWaiter {
  readonly number: number
  /** True once the waiter has timed out or been aborted. */
  readonly isDone: boolean
}

/**
 * Waiters for the writes of one replica, by number. Those that a new acknowledgement serves are at the front, so
 * that each is looked at once, however many wait behind.
 */
export class WaiterQueue<Waiter extends QueuedWaiter> {
  /** Sorted by sequence number. The entries before `head` have already been taken. */
  private waiters: Waiter[] = []
  private head = 0
  private done = 0

  get isEmpty(): boolean {
    return this.head === this.waiters.length
  }

  add(waiter: Waiter): void {
    const { waiters } = this
    // Sequence numbers are assigned in ascending order, so a new waiter nearly always belongs at the end.
    let at = waiters.length
    if (at > this.head && waiters[at - 1]!.number > waiter.number) at = this.firstAbove(waiter.number)
    if (at === waiters.length) waiters.push(waiter)
    else waiters.splice(at, 0, waiter)
  }

  /** Removes and returns those that wait for a write up to `number`. */
  takeUpTo(number: number): Waiter[] {
    const taken: Waiter[] = []
    for (; this.head < this.waiters.length; this.head++) {
      const waiter = this.waiters[this.head]!
      if (waiter.number > number) break
      if (waiter.isDone) this.done -= 1
      else taken.push(waiter)
    }
    this.compact()
    return taken
  }

  /** Notes that one queued waiter has given up. */
  hasDone(): void {
    this.done += 1
    this.compact()
  }

  private firstAbove(number: number): number {
    let low = this.head
    let high = this.waiters.length
    while (low < high) {
      const middle = (low + high) >>> 1
      if (this.waiters[middle]!.number <= number) low = middle + 1
      else high = middle
    }
    return low
  }

  /** Compacts the array once most of its entries are dead, which keeps the amortised cost constant. */
  private compact(): void {
    if (2 * (this.head + this.done) <= this.waiters.length) return
    this.waiters = this.waiters.slice(this.head).filter(({ isDone }) => !isDone)
    this.head = 0
    this.done = 0
  }
}
