import type { ItemKey } from '../../base/model/items/item-key.js'
import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Namespace } from '../../state/table/namespace.js'
import type { PartitionParts } from './storage-parts.js'
import { bringDefinition, givenKey, readOnce, storedKey } from './stored-key.js'

/** Finds the entries of a storage's items, under any name that a caller may use. */
export class ItemLookup {
  private known: Namespace | undefined

  constructor(
    private readonly parts: PartitionParts,
    private readonly storage: string,
  ) {}

  /**
   * The fast path: returns the entry of a canonical key. Undefined means only that the caller must use
   * `find`, which is always the case while any item has a second name or a missing definition.
   */
  plain(item: string | ItemKey): EntryRow | undefined {
    const { partition, withdrawals } = this.parts
    if (!withdrawals.entries.arePlain || partition.definitions.missing.size > 0) return undefined
    const key = givenKey(item)
    return key === undefined ? undefined : this.known && partition.table.find(this.known, key)
  }

  /** Returns the item's entry, or undefined if this storage never held the item under any of its names. */
  find(item: string | ItemKey): EntryRow | undefined {
    const { namespace } = this
    if (!namespace) return undefined
    const { entries } = this.parts.withdrawals
    const key = entries.arePlain ? givenKey(item) : undefined
    const known = key === undefined ? undefined : this.parts.partition.table.find(namespace, key)
    return known ?? entries.find(namespace, this.presentKey(item))
  }

  /** Returns the entries under all of the item's names while renames are in doubt, and otherwise undefined. */
  findUnderKnownNames(item: string | ItemKey): EntryRow[] | undefined {
    const { entries } = this.parts.withdrawals
    if (entries.names === entries.knownNames) return undefined
    return entries.keysInDoubt(this.key(item)).flatMap((key) => this.namespace?.entries.get(key) ?? [])
  }

  /** Returns the item's entry, creating it if necessary. @throws InvalidArgumentError, DefinitionMissingError */
  enter(given: string | ItemKey): EntryRow {
    const { partition, settings } = this.parts
    const { definitions, table } = partition
    const item = readOnce(given, settings.itemNamespace)
    const known = this.find(item)
    if (known !== undefined && definitions.missing.size === 0) return known
    const key = this.presentKey(item)
    bringDefinition(definitions, key, item)
    return known ?? table.entry(table.namespace(CellKind.counter, this.storage), key)
  }

  /** Returns the key under which the item is counted after all renames. */
  presentKey(item: string | ItemKey): string {
    return this.parts.withdrawals.entries.presentKey(this.storage, this.key(item))
  }

  /** Returns the key without applying renames, so that a retried operation id still matches after a rename. */
  key(item: string | ItemKey): string {
    if (typeof item === 'string' && this.plain(item) !== undefined) return item
    return storedKey(this.namespace?.entries, item, this.parts.settings.itemNamespace)
  }

  /** Undefined until the first deposit, so that reading a storage that does not exist allocates nothing. */
  private get namespace(): Namespace | undefined {
    if (this.known === undefined || this.known.isGone)
      this.known = this.parts.partition.table.findNamespace(CellKind.counter, this.storage)
    return this.known
  }
}
