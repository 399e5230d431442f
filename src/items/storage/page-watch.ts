import { InvalidArgumentError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import type { ReachWatch } from '../withdrawals/reach-watch.js'
import type { ItemTest } from './item-filter.js'
import type { ItemPage, ItemQuery } from './item-listing.js'

/** Which page to watch, and how often it may be reported. */
export interface WatchOptions extends Omit<ItemQuery, 'level' | 'timeoutMs' | 'signal'> {
  /** The shortest time between two pages, in milliseconds. The default is 50, one tick of Minecraft. */
  readonly intervalMs?: number
  /** Ends the iteration. */
  readonly signal?: AbortSignal
}

interface PageWatchParts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly intervalMs: number | undefined
  readonly signal: AbortSignal | undefined
  readonly test: ItemTest | undefined
  readonly reach: ReachWatch
  readonly read: () => Promise<ItemPage>
  readonly onEnd: (watch: PageWatch) => void
}

const DEFAULT_INTERVAL_MS = 50

/** A live page. A change only marks it as stale, so any number of changes costs one listing and no queue. */
export class PageWatch implements AsyncIterableIterator<ItemPage> {
  private readonly ended = new AbortController()
  private readonly pages = this.changedPages()
  private readonly intervalMs: number
  private unlisten: () => void = () => undefined
  private readonly unsubscribe: () => void
  private wake: () => void = () => undefined
  private isStale = true

  /** @throws InvalidArgumentError */
  constructor(private readonly parts: PageWatchParts) {
    this.intervalMs = parts.intervalMs ?? DEFAULT_INTERVAL_MS
    if (!(Number.isFinite(this.intervalMs) && this.intervalMs >= 0))
      throw new InvalidArgumentError('watch: intervalMs must be a number of 0 or more')
    this.unsubscribe = parts.reach.subscribe(() => this.invalidate())
    this.unlisten = onAbort(parts.signal, () => this.end())
  }

  push(item: string): void {
    if (!this.isStale && this.parts.test?.matches(item) !== false) this.invalidate()
  }

  private invalidate(): void {
    this.isStale = true
    this.wake()
  }

  end(): void {
    this.ended.abort()
    this.unlisten()
    this.unsubscribe()
    this.wake()
    this.parts.onEnd(this)
  }

  next(): Promise<IteratorResult<ItemPage>> {
    return this.pages.next()
  }

  async return(): Promise<IteratorResult<ItemPage>> {
    this.end()
    return { done: true, value: undefined }
  }

  [Symbol.asyncIterator](): this {
    return this
  }

  private async *changedPages(): AsyncGenerator<ItemPage> {
    const { clock, scheduler } = this.parts.environment
    const { signal } = this.ended
    let shown: ItemPage | undefined
    while (!signal.aborted) {
      const readAtMs = clock.monotonicMs()
      // This page may show an absence that is over before the next regular check.
      this.parts.reach.check()
      this.isStale = false
      const page = await this.parts.read()
      if (!signal.aborted && !(shown && samePage(shown, page))) yield page
      shown = page
      if (!this.isStale && !signal.aborted) await new Promise<void>((resolve) => (this.wake = resolve))
      // Even a delay of 0 lets the game finish the tick in which the first change happened.
      await pause(scheduler, Math.max(0, readAtMs + this.intervalMs - clock.monotonicMs()), signal)
    }
  }
}

function samePage(left: ItemPage, right: ItemPage): boolean {
  if (left.total !== right.total || left.offset !== right.offset) return false
  return (
    left.entries.length === right.entries.length &&
    left.entries.every(({ item, quantity, attainable, available, locked }, index) => {
      const other = right.entries[index]!
      const isSameStock = quantity === other.quantity && attainable === other.attainable
      const isSameReach = available === other.available && locked?.message === other.locked?.message
      return item === other.item && isSameStock && isSameReach
    })
  )
}
