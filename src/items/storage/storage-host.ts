import type { Environment } from '../../base/ports/environment.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ReadOptions } from '../levels/fresh-reads.js'
import type { ReceiptHost } from './receipt.js'

/** The visible quantity of an item after a change on any server. */
export interface QuantityChange {
  /** Id of the storage. */
  readonly storage: string
  /** Canonical item key. That of a large item has a hash: `MeshNode.item` gives its text. */
  readonly item: string
  /** How many are visible here now. */
  readonly quantity: bigint
}

/** An item and how many of it are visible here. */
export interface ItemQuantity {
  /** Canonical item key. That of a large item has a hash: `MeshNode.item` gives its text. */
  readonly item: string
  /** How many; above 0. */
  readonly quantity: bigint
  /** How many of them can be had now: see `Storage.attainable`. */
  readonly attainable: bigint
}

/** What a storage asks of its node. */
export interface StorageHost extends ReceiptHost {
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  /** `requireWritable` would not throw. */
  readonly isWritable: boolean
  /** @throws NotRunningError, DiskFullError, JournalFailedError when no write can be taken. */
  requireWritable(): void
  groupOf(partition: Partition): WriteGroup
  /** Calls `take` when the state of the partition is as fresh as asked. */
  read<Value>(partition: Partition, options: ReadOptions, take: () => Value): Promise<Value>
  /** A new id, later than all before: of two withdrawals the lower id wins a conflict. */
  withdrawalId(): string
  /** An entry of any storage has been written here. */
  changedHere(partition: Partition, entry: EntryRow): void
}
