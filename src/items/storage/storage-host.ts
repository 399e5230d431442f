import type { Environment } from '../../base/ports/environment.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { FreshRead } from '../levels/fresh-reads.js'
import type { PlayerCounts } from './player-counts.js'
import type { ReceiptHost } from './receipt.js'

/** The visible quantity of an item after a change on any server. */
export interface QuantityChange {
  /** Id of the storage. */
  readonly storage: string
  /** The canonical item key. A large item's key contains a hash, which `MeshNode.item` resolves to the full text. */
  readonly item: string
  /** How many are visible here now. */
  readonly quantity: bigint
}

/** An item and how many of it are visible here. */
export interface ItemQuantity {
  /** The canonical item key. A large item's key contains a hash, which `MeshNode.item` resolves to the full text. */
  readonly item: string
  /** The visible quantity, which is always positive. */
  readonly quantity: bigint
  /** The part of the quantity that can be withdrawn now; see `Storage.attainable`. */
  readonly attainable: bigint
}

/** The services that a storage needs from its node. */
export interface StorageHost extends ReceiptHost {
  readonly environment: Pick<Environment, 'clock' | 'probe' | 'random' | 'scheduler'>
  readonly playerCounts: PlayerCounts
  /** True if `requireWritable` would not throw. */
  readonly isWritable: boolean
  /** @throws NotRunningError, DiskFullError, JournalFailedError when no write can be taken. */
  requireWritable(): void
  groupOf(partition: Partition): WriteGroup
  /** Calls `take` when the state of the partition is as fresh as asked. */
  read<Value>(partition: Partition, options: FreshRead, take: () => Value): Promise<Value>
  /** Returns a withdrawal id greater than all earlier ones. By default the lower id wins a conflict. */
  withdrawalId(): string
  /** Notifies the node of a local write to an entry, which may belong to any storage. */
  changedHere(partition: Partition, entry: EntryRow): void
}
