import { ifReadable } from '../../base/codec/readable.js'
import type { ItemNames } from '../../base/model/items/item-names.js'
import { placeText, type StoragePlace } from '../../base/model/storage-place.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { anchorOf, storageOf } from './anchor.js'
import type { RegistryFeed } from './feed.js'
import { type ItemPattern, matchesUnderAnyName } from './item-patterns.js'
import { anchorKey, lastSegment, storagePrefix, transfersAtPrefix } from './keys.js'
import { transferOf } from './transfer.js'
import { TRANSFERS } from './transfer-records.js'

/**
 * The most storages visited per query. Longer cycles go undetected, which is harmless because items return slowly.
 */
export const MAX_CYCLE_STORAGES = 256
/** The most anchors per storage whose transfers are followed. */
export const MAX_CYCLE_ANCHORS = 4_096
/** The size limit of each cache. A full cache is cleared. */
export const MAX_CYCLE_ANSWERS = 16_384

/** A transfer as an edge of the storage graph. */
interface Way {
  readonly items: readonly ItemPattern[]
  readonly to: StoragePlace
}

/** Answers reachability queries on the graph of storages and transfers, in order to detect cycles. */
export class ItemCycles {
  /** It is cleared at `MAX_CYCLE_ANSWERS`, and by any change of an anchor or a transfer. */
  private readonly answers = new Map<string, boolean>()
  /** The cached edges, by source storage. They are cleared with `answers`. */
  private readonly ways = new Map<string, readonly Way[]>()

  constructor(
    private readonly store: StrongKeys,
    feed: RegistryFeed,
    private readonly names: ItemNames,
  ) {
    // Any change of an anchor or a transfer may open or close a cycle.
    feed.listen(() => this.forget())
  }

  /** Clears the caches. */
  forget(): void {
    this.answers.clear()
    this.ways.clear()
  }

  /** Whether enabled transfers lead an item, by its canonical key, from one storage to another one. */
  leads(item: string, from: StoragePlace, to: StoragePlace): boolean {
    const question = JSON.stringify([item, placeText(from), placeText(to)])
    const answer = this.answers.get(question) ?? this.search(item, from, to)
    return remember(this.answers, question, answer)
  }

  private search(item: string, from: StoragePlace, to: StoragePlace): boolean {
    const target = placeText(to)
    const reached = new Map([[placeText(from), from]])
    // This is a breadth-first search: a Map iterator also yields the entries added during iteration.
    for (const place of reached.values()) {
      for (const way of this.waysFrom(place)) {
        if (!matchesUnderAnyName(way.items, item, this.names)) continue
        const end = placeText(way.to)
        if (end === target) return true
        if (reached.size < MAX_CYCLE_STORAGES) reached.set(end, way.to)
      }
    }
    return false
  }

  private waysFrom(place: StoragePlace): readonly Way[] {
    const key = placeText(place)
    const ways = this.ways.get(key) ?? [...this.readWays(place, key)]
    return remember(this.ways, key, ways)
  }

  private *readWays({ storage }: StoragePlace, key: string): Iterable<Way> {
    for (const opened of this.store.list(storagePrefix(storage), { limit: MAX_CYCLE_ANCHORS })) {
      const anchor = lastSegment(opened.key)
      for (const link of this.store.list(transfersAtPrefix(anchor))) {
        const transfer = this.read(TRANSFERS.keyIn(this.store, lastSegment(link.key)), transferOf)
        if (transfer?.from !== anchor || !transfer.enabled) continue
        // A storage of another world may have the same id.
        const source = this.read(anchorKey(anchor), anchorOf)
        if (source === undefined || placeText(storageOf(source)) !== key) break
        const target = this.read(anchorKey(transfer.to), anchorOf)
        if (target !== undefined) yield { items: transfer.items, to: storageOf(target) }
      }
    }
  }

  /** Returns undefined if the entry is missing or was written by a later version. */
  private read<Entity>(key: string, decode: (entry: KeyValue) => Entity): Entity | undefined {
    const entry = this.store.get(key)
    return entry && ifReadable(() => decode(entry))
  }
}

function remember<Value>(known: Map<string, Value>, key: string, value: Value): Value {
  if (known.size >= MAX_CYCLE_ANSWERS && !known.has(key)) known.clear()
  known.set(key, value)
  return value
}
