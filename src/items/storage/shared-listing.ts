import type { ReplicaId } from '../../base/model/identity.js'
import type { ReachWatch } from '../withdrawals/reach-watch.js'
import type { ItemTest } from './item-filter.js'
import type { ItemPage, ItemQuery, ListedItem } from './item-listing.js'

/** Items of which nothing was locked, by key. That stays so until the item changes, or one of its holders goes out of reach. */
export type KnownItems = Map<string, { readonly listed: ListedItem; readonly holders: readonly ReplicaId[] }>

interface SharedListingParts {
  readonly test: ItemTest | undefined
  readonly reach: ReachWatch
  readonly list: (known: KnownItems) => Promise<ItemPage>
  /** The last viewer has left. */
  readonly onUnused: () => void
}

export interface Viewer {
  /** The page may have changed. */
  wake(): void
  end(): void
}

export interface Listing {
  readonly version: number
  readonly beganMs: number
  readonly page: Promise<ItemPage>
}

/** The page of one query, listed once for all windows that show it. A change only marks it as stale, so there is no queue. */
export class SharedListing {
  /** Grows with the first change after each listing. */
  version = 0
  private latest: Listing | undefined
  /** Each is removed when its iteration ends. */
  private readonly viewers = new Set<Viewer>()
  /** An item is removed when it changes, and each listing leaves at most as many as its page has. */
  private readonly known: KnownItems = new Map()
  private readonly unsubscribe: () => void

  constructor(private readonly parts: SharedListingParts) {
    this.unsubscribe = parts.reach.subscribe(() => this.invalidate())
  }

  join(viewer: Viewer): void {
    this.viewers.add(viewer)
  }

  leave(viewer: Viewer): void {
    if (!this.viewers.delete(viewer) || this.viewers.size > 0) return
    this.unsubscribe()
    this.parts.onUnused()
  }

  push(item: string): void {
    this.known.delete(item)
    if (this.latest?.version === this.version && this.parts.test?.matches(item) !== false) this.invalidate()
  }

  end(): void {
    for (const viewer of [...this.viewers]) viewer.end()
  }

  /**
   * Returns a listing that is newer than the one which the viewer has seen, and a fresh one at first. A busy storage changes
   * between the reads of any two viewers, so they also share a stale listing until it is `maxAgeMs` old.
   */
  read(seen: Listing | undefined, nowMs: number, maxAgeMs: number): Listing {
    const { latest } = this
    const isNewer = seen && latest && latest.version > seen.version
    if (isNewer && (latest.version === this.version || nowMs - latest.beganMs < maxAgeMs)) return latest
    // This page may show an absence that is over before the next regular check.
    this.parts.reach.check()
    this.latest = { version: this.version, beganMs: nowMs, page: this.parts.list(this.known) }
    return this.latest
  }

  private invalidate(): void {
    this.version += 1
    for (const viewer of this.viewers) viewer.wake()
  }
}

/** Equal queries get equal keys. One with typed components has no faithful JSON, and shares nothing. */
export function keyOfQuery(query: ItemQuery): unknown {
  const isPlain = Object.values(query)
    .flat()
    .every((value) => typeof value !== 'object')
  return isPlain ? JSON.stringify(query, Object.keys(query).sort()) : query
}
