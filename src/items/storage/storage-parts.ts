import type { StorageCapacity } from '../../consensus/registry/capacity.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { CheckpointScope } from '../../durable/checkpoints/scope.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { DiskWatch } from '../../durable/health/disk-watch.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import type { MoveGate } from '../gate/move-gate.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import type { ItemSettings } from './amounts.js'
import type { IdempotencyStore } from './idempotency-store.js'
import type { LedgerRecorder } from './ledger-recorder.js'
import type { SearchIndex } from './search-index.js'
import type { StorageHost } from './storage-host.js'

/** The dependencies that all storages of a partition share. */
export interface PartitionParts {
  /** The world whose partition holds the storage, or undefined for the shared partition. */
  readonly world: string | undefined
  readonly partition: Partition
  readonly host: StorageHost
  readonly withdrawals: WithdrawalDriver
  /** Borrows the rights that keepers hold to an awake storage. */
  readonly fetchFromKeepers: (storage: string, signal: AbortSignal | undefined) => Promise<void>
  /** As `Keepers.played`. */
  readonly played: (entry: EntryRow, taken: number, ending: AbortSignal) => void
  readonly operations: IdempotencyStore
  /** Keeps everybody from spending a deposit under an operation id until it is known not to be a duplicate. */
  readonly holdUntilChecked: (entry: EntryRow, amount: number | bigint) => void
  readonly settings: ItemSettings
  readonly search: SearchIndex
  /** The present limits of a storage in the same partition. */
  readonly capacityOf: (storage: string) => StorageCapacity | undefined
  /** The items in transit that may come back to a storage, by their current keys. */
  readonly returningTo: (storage: string) => ReadonlyMap<string, bigint>
  /** Records the operations that carry a checkpoint scope. */
  readonly checkpoints: CheckpointLog
  /** An awaited call that writes with this scope begins. A save may fall between its write and its caller's next step. */
  readonly awaitedWithScope: (call: string, scope: CheckpointScope | readonly CheckpointScope[]) => void
  readonly disk: Pick<DiskWatch, 'isAside' | 'requireNotAside'>
  /** Is called before items leave the storages, if the server has rules for that. @throws DisposableError without a session's scope */
  readonly admitWithdrawal:
    | ((scope: CheckpointScope | readonly CheckpointScope[] | undefined) => void)
    | undefined
  /** Is called when items have entered or left the storages without a scope. */
  readonly movedUnscoped: (group: WriteGroup) => void
  readonly moveGate: MoveGate
  /** True with durability 'sync', where even the asynchronous calls of sessions resolve only once the journal holds their writes. */
  readonly awaitsDisk: boolean
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  /** @throws NotLoadedError if this server has never loaded its mesh, so that a read would take missing items for absent ones */
  readonly requireLoaded: () => void
  readonly hasLoaded: () => boolean
  /** Whether the node is stopping or has dropped the partition, so that no change stream may open any more. */
  readonly hasEnded: () => boolean
  /**
   * Called when a change stream opens or closes. The node must keep a watched storage alive, because the application
   * may hold no reference to it.
   */
  readonly onWatched: (storage: string, isWatched: boolean) => void
}

/** The dependencies of one storage. */
export interface StorageParts extends PartitionParts {
  readonly id: string
}
