import { requireKnownOptions } from '../../base/model/options.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Namespace } from '../../state/table/namespace.js'
import type { ReadOptions } from '../levels/fresh-reads.js'
import { ChangeStream } from './change-stream.js'
import { ITEM_FILTER, type ItemFilter, type ItemTest, itemTest } from './item-filter.js'
import {
  checkItemQuery,
  cursorOf,
  firstPlaces,
  freshness,
  type ItemPage,
  type ItemPlace,
  type ItemQuery,
  LISTED_A_TURN,
} from './item-listing.js'
import type { ItemQuantity, QuantityChange } from './storage-host.js'
import type { StorageParts } from './storage-parts.js'

/** Which changes to report, and for how long. */
export interface ChangeOptions extends ItemFilter {
  /** Ends the iteration. */
  readonly signal?: AbortSignal
}

/** The read side of a storage: iteration, filters, sorted pages and change streams. */
export class ItemView {
  readonly #parts: StorageParts
  /** Streams track item keys rather than rows, because a row may be reused before a slow reader gets to it. */
  readonly #streams = new Set<ChangeStream<string, QuantityChange>>()
  #hasEnded = false

  constructor(parts: StorageParts) {
    this.#parts = parts
  }

  /** Whether any change stream is open. */
  get isWatched(): boolean {
    return this.#streams.size > 0
  }

  items(filter: ItemFilter): IterableIterator<ItemQuantity> {
    requireKnownOptions('items', filter, ITEM_FILTER)
    return this.#items(this.#testOf(filter)?.matches)
  }

  *#items(matches: ((key: string) => boolean) | undefined): IterableIterator<ItemQuantity> {
    const { partition, withdrawals } = this.#parts
    const { entries } = withdrawals
    for (const entry of this.#namespace?.entries.values() ?? []) {
      // Skip entries under former names, because the item is reported under its current name.
      if (entries.current(entry) !== entry || entries.total(entry) <= 0 || !partition.isShown(entry)) continue
      const item = partition.table.keyOf(entry)
      if (!matches || matches(item)) yield this.#describe(item, entry)
    }
  }

  readItems({ level, timeoutMs, signal, ...filter }: ReadOptions & ItemFilter): Promise<ItemQuantity[]> {
    const options = freshness({ level, timeoutMs, signal })
    const items = this.items(filter)
    return this.#parts.host.read(this.#parts.partition, options, () => [...items])
  }

  async list(query: ItemQuery): Promise<ItemPage> {
    const { after, limit, order, read } = checkItemQuery(query)
    const test = this.#testOf(query)
    const { host, partition } = this.#parts
    if (read.level !== 'LOCAL') await host.read(partition, read, () => undefined)
    const pause = () => nextTurn(host.environment.scheduler)
    // Fetch one extra item to learn whether another page follows.
    const places = await firstPlaces(this.#places(), { order, after, count: limit + 1 }, test, pause)
    const entries: ItemQuantity[] = []
    for (const { key } of places.slice(0, limit)) {
      if (entries.length % LISTED_A_TURN === LISTED_A_TURN - 1) await pause()
      const entry = this.#namespace?.entries.get(key)
      if (entry !== undefined && this.visible(entry) > 0n) entries.push(this.#describe(key, entry))
    }
    return { entries, next: places.length > limit ? cursorOf(places[limit - 1]!) : undefined }
  }

  *#places(): IterableIterator<ItemPlace> {
    const { partition, withdrawals } = this.#parts
    const { entries } = withdrawals
    for (const entry of this.#namespace?.entries.fromTheEnd() ?? []) {
      // Former names are scanned too, because the entry for the current name may be created only by this lookup.
      const current = entries.current(entry)
      const quantity = entries.total(current)
      if (quantity > 0 && partition.isShown(current)) yield { key: partition.table.keyOf(current), quantity }
    }
  }

  changes({ signal, ...filter }: ChangeOptions): AsyncIterableIterator<QuantityChange> {
    requireKnownOptions('changes', filter, ITEM_FILTER)
    const test = this.#testOf(filter)
    const { id } = this.#parts
    const read = (item: string): QuantityChange | undefined => {
      if (test?.matches(item) === false) return undefined
      const entry = this.#namespace?.entries.get(item)
      return jsonSafe({ storage: id, item, quantity: entry === undefined ? 0n : this.visible(entry) })
    }
    const stream = new ChangeStream(read, (ended) => this.#unwatch(ended), signal)
    if (this.#hasEnded || signal?.aborted) stream.end()
    else {
      this.#streams.add(stream)
      this.#parts.onWatched(true)
    }
    return stream
  }

  #unwatch(stream: ChangeStream<string, QuantityChange>): void {
    if (this.#streams.delete(stream)) this.#parts.onWatched(this.isWatched)
  }

  changed(entry: EntryRow): void {
    if (this.#streams.size === 0) return
    const current = this.#parts.withdrawals.entries.current(entry)
    const { isShown, table } = this.#parts.partition
    if (!isShown(current)) return
    const item = table.keyOf(current)
    for (const stream of this.#streams) stream.push(item)
  }

  end(): void {
    this.#hasEnded = true
    for (const stream of [...this.#streams]) stream.end()
  }

  visible(entry: EntryRow): bigint {
    const total = this.#parts.withdrawals.entries.total(entry)
    return total > 0 ? BigInt(total) : 0n
  }

  #describe(item: string, entry: EntryRow): ItemQuantity {
    const attainable = this.#parts.withdrawals.attainable(entry)
    return jsonSafe({ item, quantity: this.visible(entry), attainable })
  }

  #testOf(filter: ItemFilter): ItemTest | undefined {
    const { partition, settings, withdrawals } = this.#parts
    const { textOf } = partition.definitions
    return itemTest(filter, settings.itemNamespace, withdrawals.entries.names, textOf)
  }

  get #namespace(): Namespace | undefined {
    return this.#parts.partition.table.findNamespace(CellKind.counter, this.#parts.id)
  }
}
