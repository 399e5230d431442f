import { InvalidArgumentError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { onAbort } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import { copyJsonSafe } from '../../base/util/json-safe.js'
import type { ItemPage, ItemQuery } from './item-listing.js'
import type { Listing, SharedListing, Viewer } from './shared-listing.js'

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
  readonly hasLoaded: () => boolean
  /** Is called once the options have been accepted. */
  readonly listing: () => SharedListing
}

const DEFAULT_INTERVAL_MS = 50

/** One window's iteration over the changes of a page. */
export class PageWatch implements AsyncIterableIterator<ItemPage>, Viewer {
  wake: () => void = () => undefined
  private readonly ended = new AbortController()
  private readonly pages = this.changedPages()
  private readonly intervalMs: number
  private unlisten: () => void = () => undefined
  private readonly listing: SharedListing

  /** @throws InvalidArgumentError */
  constructor(private readonly parts: PageWatchParts) {
    this.intervalMs = parts.intervalMs ?? DEFAULT_INTERVAL_MS
    if (!(Number.isFinite(this.intervalMs) && this.intervalMs >= 0))
      throw new InvalidArgumentError('watch: intervalMs must be a number of 0 or more')
    this.listing = parts.listing()
    this.listing.join(this)
    this.unlisten = onAbort(parts.signal, () => this.end())
  }

  end(): void {
    this.ended.abort()
    this.unlisten()
    this.wake()
    this.listing.leave(this)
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
    while (!signal.aborted && !this.parts.hasLoaded()) await pause(scheduler, DEFAULT_INTERVAL_MS, signal)
    let shown: ItemPage | undefined
    let seen: Listing | undefined
    while (!signal.aborted) {
      const readAtMs = clock.monotonicMs()
      seen = this.listing.read(seen, readAtMs, this.intervalMs)
      const page = await seen.page
      // A game may sort or annotate its page, which other windows must not see.
      if (!signal.aborted && !(shown && samePage(shown, page)))
        yield { ...page, entries: page.entries.map(copyJsonSafe) }
      shown = page
      if (seen.version === this.listing.version && !signal.aborted)
        await new Promise<void>((resolve) => (this.wake = resolve))
      // Even a delay of 0 lets the game finish the tick in which the first change happened.
      await pause(scheduler, Math.max(0, readAtMs + this.intervalMs - clock.monotonicMs()), signal)
    }
  }
}

function samePage(left: ItemPage, right: ItemPage): boolean {
  if (left.total !== right.total || left.offset !== right.offset || left.incomplete !== right.incomplete)
    return false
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
