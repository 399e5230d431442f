import type { ItemKey } from '../../base/model/items/item-key.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Namespace } from '../../state/table/namespace.js'
import type { BatchPlace } from './batch.js'
import { bringDefinition, givenKey, readOnce, storedKey } from './stored-key.js'

/** Finds the entries of a storage's items, under any name that a caller may use. */
export class ItemLookup {
  private known: Namespace | undefined

  constructor(private readonly place: BatchPlace) {}

  /**
   * The entry of a text that is a key here and was used lately: the shortest way. Undefined says nothing. So it is always
   * while some item has another name or lacks its text.
   */
  plain(item: string | ItemKey): EntryRow | undefined {
    const { entries, partition } = this.place
    if (typeof item !== 'string' || !entries.arePlain || partition.definitions.missing.size > 0)
      return undefined
    return this.known?.entries.peek(item)
  }

  /** Undefined when this storage never held the item, under any of its names. */
  find(item: string | ItemKey): EntryRow | undefined {
    const { namespace } = this
    if (!namespace) return undefined
    const { entries } = this.place
    const key = entries.arePlain ? givenKey(item) : undefined
    const known = key === undefined ? undefined : namespace.entries.get(key)
    return known ?? entries.find(namespace, this.presentKey(item))
  }

  /** The entry of an item, made when it is new. @throws InvalidArgumentError, DefinitionMissingError */
  enter(given: string | ItemKey): EntryRow {
    const { itemNamespace, partition, storage } = this.place
    const { definitions, table } = partition
    const item = readOnce(given, itemNamespace)
    const known = this.find(item)
    if (known !== undefined && definitions.missing.size === 0) return known
    const key = this.presentKey(item)
    bringDefinition(definitions, key, item)
    return known ?? table.entry(table.namespace(CellKind.counter, storage), key)
  }

  /** The key under which the item counts. */
  presentKey(item: string | ItemKey): string {
    return this.place.entries.presentKey(this.place.storage, this.key(item))
  }

  /** As the caller names it: a rename does not change what an operation id was used for. */
  key(item: string | ItemKey): string {
    return storedKey(this.namespace?.entries, item, this.place.itemNamespace)
  }

  /** Undefined until something was put into the storage: who asks about one that does not exist leaves nothing behind. */
  private get namespace(): Namespace | undefined {
    this.known ??= this.place.partition.table.findNamespace(CellKind.counter, this.place.storage)
    return this.known
  }
}
