import { InsufficientRightsError, InvalidArgumentError } from '../../base/model/errors.js'
import type { ItemKey } from '../../base/model/items/item-key.js'
import { checkStorageId } from '../../base/model/names.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'
import { CellKind } from '../../state/model/cell.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import { addQuantities, narrowQuantity, subtractQuantities } from '../../state/model/quantity.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { RightsWanted } from '../withdrawals/acquisitions.js'
import type { ItemEntries } from '../withdrawals/core/item-entries.js'
import { lockedRightsRemedy } from '../withdrawals/locked-rights.js'
import { rightsHolders } from '../withdrawals/rights-holders.js'
import type { OperationOptions } from '../withdrawals/withdraw-options.js'
import { type Amount, countOf, type ItemSettings } from './amounts.js'
import { bringDefinition, storedKey } from './stored-key.js'

/** One write in a batch. Exactly one of `deposit` and `withdraw` must be set. */
export interface BatchWrite {
  /** The item, as a canonical key or as an object of id and components. */
  readonly item: string | ItemKey
  /** The amount to add, which must be positive. */
  readonly deposit?: Amount
  /** The amount to take, which must be positive. */
  readonly withdraw?: Amount
  /** Id of another storage in the same partition; default: the storage whose `batch` was called. */
  readonly storage?: string
}

/** Options of `Storage.batch()`. */
export interface BatchOptions extends OperationOptions {
  /** Performs a dry run: nothing changes, but the call throws whatever the batch would throw now. Default false. */
  readonly simulate?: boolean
}

/** The partition and storage in which a batch runs. */
export interface BatchPlace extends ItemSettings {
  readonly partition: Partition
  /** Groups the partition's entries that belong to one item, for example after a rename. */
  readonly entries: ItemEntries
  readonly world: string | undefined
  /** The storage used by writes that do not name one. */
  readonly storage: string
}

interface Change {
  readonly storage: string
  readonly item: string
  deposited: Quantity
  withdrawn: Quantity
}

/**
 * Checks a batch against this server's rights and returns its writes. If any withdrawal is not backed, the whole
 * batch is refused.
 * @throws InvalidArgumentError, InsufficientRightsError
 */
export function prepareBatch(
  at: BatchPlace,
  writes: readonly BatchWrite[],
  spendable: (entry: EntryRow) => Quantity,
): OwnWrite[] {
  const changes = checkBatch(at, writes, spendable)
  // Entries are created only after the check, so that a refused batch leaves none behind.
  const { table } = at.partition
  return changes.map(({ storage, item, deposited, withdrawn }) => ({
    entry: table.entry(table.namespace(CellKind.counter, storage), item),
    ...(deposited > 0 && { deposited }),
    ...(withdrawn > 0 && { withdrawn }),
  }))
}

/** Performs the checks of `prepareBatch` without creating entries or writes. @throws as `prepareBatch` */
export function checkBatch(
  at: BatchPlace,
  writes: readonly BatchWrite[],
  spendable: (entry: EntryRow) => Quantity,
): readonly Change[] {
  const changes = collect(at, writes)
  for (const change of changes) requireRights(at, change, spendable)
  return changes
}

/** @throws InsufficientRightsError */
function requireRights(
  { entries, partition }: BatchPlace,
  { storage, item, deposited, withdrawn }: Change,
  spendable: (entry: EntryRow) => Quantity,
): void {
  if (withdrawn === 0) return
  const namespace = partition.table.findNamespace(CellKind.counter, storage)
  const entry = namespace && entries.find(namespace, item)
  const rights = entry === undefined ? 0 : spendable(entry)
  if (subtractQuantities(addQuantities(rights, deposited), withdrawn) >= 0) return
  const visible = entry === undefined ? 0n : BigInt(entries.total(entry))
  throw new InsufficientRightsError({
    item,
    requested: BigInt(withdrawn),
    visible: visible > 0n ? visible : 0n,
    ownRights: BigInt(rights),
    holders: entry === undefined ? [] : rightsHolders(entries.rightsOf(entry), partition.ownReplica.replica),
    remedy: entry === undefined ? undefined : lockedRightsRemedy(partition, entries.rightsOf(entry)),
  })
}

/**
 * The rights that a batch spends, by item. An item that no server has ever held is left out, and unless the caller
 * `acceptsFewer`, so are all others: a batch that cannot succeed must attract no rights.
 * @throws InvalidArgumentError
 */
export function rightsNeeded(
  at: BatchPlace,
  writes: readonly BatchWrite[],
  acceptsFewer = false,
): RightsWanted['items'] {
  const needed = []
  for (const { storage, item, deposited, withdrawn } of collect(at, writes)) {
    const amount = subtractQuantities(withdrawn, deposited)
    if (amount <= 0) continue
    const namespace = at.partition.table.findNamespace(CellKind.counter, storage)
    const entry = namespace && at.entries.find(namespace, item)
    if (entry !== undefined) needed.push({ entry, amount })
    else if (!acceptsFewer) return []
  }
  return needed
}

/** Whether this server lacks some of the rights that a batch spends. @throws InvalidArgumentError */
export function lacksRights(
  at: BatchPlace,
  writes: readonly BatchWrite[],
  spendable: (entry: EntryRow) => Quantity,
): boolean {
  try {
    checkBatch(at, writes, spendable)
    return false
  } catch (error) {
    if (error instanceof InsufficientRightsError) return true
    throw error
  }
}

/**
 * Returns a canonical description of a batch, by which a retry of its operation id is recognised.
 * @throws InvalidArgumentError
 */
export function batchContent(at: BatchPlace, writes: readonly BatchWrite[]): string {
  // Use the caller's item names, so that a retry still matches after an item has been renamed.
  const changes = collect(at, writes, (_, key) => key)
  return `batch ${changes.map(describeChange).sort().join(', ')}`
}

const WRITE: OptionNames<BatchWrite> = { item: true, deposit: true, withdraw: true, storage: true }

/** Combines the writes into one change per storage and item. */
function collect(
  at: BatchPlace,
  writes: readonly BatchWrite[],
  presentKey = (storage: string, key: string) => at.entries.presentKey(storage, key),
): Change[] {
  if (!Array.isArray(writes) || writes.length === 0)
    throw new InvalidArgumentError('batch: at least one write')
  const changes = new Map<string, Change>()
  for (const write of writes) {
    requireKnownOptions('batch', write, WRITE)
    const { item, deposit, withdraw, storage: other } = write
    if ((deposit === undefined) === (withdraw === undefined)) {
      throw new InvalidArgumentError('batch: each write has exactly one of deposit and withdraw')
    }
    const storage = other === undefined ? at.storage : checkStorageId(other)
    const entries = at.partition.table.findNamespace(CellKind.counter, storage)?.entries
    const place = { storage, item: presentKey(storage, storedKey(entries, item, at.itemNamespace)) }
    bringDefinition(at.partition.definitions, place.item, item)
    const key = `${place.storage}\n${place.item}`
    const change = changes.get(key) ?? { ...place, deposited: 0, withdrawn: 0 }
    changes.set(key, change)
    if (deposit !== undefined)
      change.deposited = addQuantities(change.deposited, narrowQuantity(countOf(at, item, deposit)))
    if (withdraw !== undefined)
      change.withdrawn = addQuantities(change.withdrawn, narrowQuantity(countOf(at, item, withdraw)))
    if (changes.size > MAX_BATCH_CHANGES)
      throw new InvalidArgumentError(
        `batch: it changes ${changes.size} items or more, at most ${MAX_BATCH_CHANGES} are possible (one item in two ` +
          'storages counts twice); use several batches',
      )
  }
  return [...changes.values()]
}

function describeChange({ storage, item, deposited, withdrawn }: Change): string {
  return `${storage} ${item} +${deposited} -${withdrawn}`
}
