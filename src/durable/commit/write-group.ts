import type { ReplicaId } from '../../base/model/identity.js'

/** Where the writes of a group ended up: they are contained in that replica's writes up to `number`. */
export interface WritePosition {
  readonly partition: string
  readonly replica: ReplicaId
  readonly number: number
}

interface MilestoneWaiter<T> {
  readonly resolve: (value: T) => void
  readonly reject: (error: Error) => void
  /** Whether the waiter keeps waiting through a failure that is not final. */
  readonly isPatient: boolean
}

/** A lazy promise, which allocates nothing until someone waits. Most receipts are never awaited. */
export class Milestone<T> {
  private outcome: { value: T } | { error: Error } | undefined
  private waiters: Set<MilestoneWaiter<T>> | undefined
  /** The milestone to which this one's waiters were moved. */
  private successor: Milestone<T> | undefined

  /** `awaited` is called whenever somebody begins to wait. */
  constructor(private readonly awaited?: () => void) {}

  get reached(): boolean {
    return this.outcome !== undefined && 'value' in this.outcome
  }

  reach(value: T): void {
    if (this.reached) return
    this.outcome = { value }
    for (const { resolve } of this.takeWaiters()) resolve(value)
  }

  /** Takes over the waiters of `other`. */
  admit(other: Milestone<T>): void {
    for (const waiter of other.takeWaiters()) this.add(waiter)
    other.successor = this
  }

  /** Rejects the current waiters. Unless the failure is `final`, patient waiters stay and new ones may wait. */
  fail(error: Error, final: boolean): void {
    if (this.outcome) return
    if (final) this.outcome = { error }
    for (const waiter of this.takeWaiters()) {
      if (final || !waiter.isPatient) waiter.reject(error)
      else this.add(waiter)
    }
  }

  /** Rejects at the next failure, whether final or not. */
  wait(): Promise<T> {
    this.hurry()
    return this.promise(false)
  }

  /** Like `wait`, but cancellable. After `leave` the waiter is forgotten and the promise never settles. */
  waitUntilLeft(): { readonly reached: Promise<T>; readonly leave: () => void } {
    let waiter: MilestoneWaiter<T> | undefined
    this.hurry()
    const reached = this.promise(false, (added) => {
      waiter = added
    })
    return { reached, leave: () => waiter && this.remove(waiter) }
  }

  /** Waits through temporary failures, such as a full disk, and rejects only on a final one. */
  waitOut(): Promise<T> {
    this.hurry()
    return this.follow()
  }

  /** Like `waitOut`, for background work, which does not mind waiting for a beat. */
  follow(): Promise<T> {
    return this.promise(true)
  }

  private hurry(): void {
    if (!this.outcome) this.awaited?.()
  }

  private promise(isPatient: boolean, added?: (waiter: MilestoneWaiter<T>) => void): Promise<T> {
    const { outcome } = this
    if (outcome) return 'value' in outcome ? Promise.resolve(outcome.value) : Promise.reject(outcome.error)
    return new Promise((resolve, reject) => {
      const waiter = { resolve, reject, isPatient }
      this.add(waiter)
      added?.(waiter)
    })
  }

  private add(waiter: MilestoneWaiter<T>): void {
    this.waiters ??= new Set()
    this.waiters.add(waiter)
  }

  private remove(waiter: MilestoneWaiter<T>): void {
    if (this.successor) this.successor.remove(waiter)
    else this.waiters?.delete(waiter)
  }

  private takeWaiters(): Iterable<MilestoneWaiter<T>> {
    const { waiters = [] } = this
    this.waiters = undefined
    return waiters
  }
}

/**
 * The progress shared by all writes of one flush. Receipts point to it, so a deposit allocates only one small
 * object.
 */
export class WriteGroup {
  /**
   * Reached when the journal holds the writes or, with durability 'memory', when they have been applied for good.
   */
  readonly durable: Milestone<undefined>
  /**
   * Reached when the writes have sequence numbers and may be replicated. That is later than `durable` only while
   * numbering is held.
   */
  numbered: Milestone<WritePosition>
  /** Whether these writes may no longer wait for a beat. */
  isDue = false

  /** `awaited` is called whenever somebody begins to wait for these writes. */
  constructor(awaited?: () => void) {
    const becomeDue = () => {
      this.isDue = true
      awaited?.()
    }
    this.durable = new Milestone(becomeDue)
    this.numbered = new Milestone(becomeDue)
  }

  /** Shares the `numbered` milestone of the buffer into which this group's writes were coalesced. */
  waitFor(others: Milestone<WritePosition>): void {
    others.admit(this.numbered)
    this.numbered = others
  }

  fail(error: Error, final: boolean): void {
    this.durable.fail(error, final)
    this.numbered.fail(error, final)
  }
}
