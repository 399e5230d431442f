import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { Partition } from '../../state/partition/partition.js'
import type { StorageCapacity } from '../../structure/registry/capacity.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import type { ItemSettings } from './amounts.js'
import type { IdempotencyStore } from './idempotency-store.js'
import type { LedgerRecorder } from './ledger-recorder.js'
import type { StorageHost } from './storage-host.js'

/** The dependencies of a storage. */
export interface StorageParts {
  readonly id: string
  /** The world whose partition holds the storage, or undefined for the shared partition. */
  readonly world: string | undefined
  readonly partition: Partition
  readonly host: StorageHost
  readonly withdrawals: WithdrawalDriver
  readonly operations: IdempotencyStore
  readonly settings: ItemSettings
  /** The present limits of a storage in the same partition. */
  readonly capacityOf: (storage: string) => StorageCapacity | undefined
  /** Records the operations that carry a checkpoint scope. */
  readonly checkpoints: CheckpointLog
  /** True with durability 'sync', where asynchronous calls resolve only once the journal holds their writes. */
  readonly awaitsDisk: boolean
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  /**
   * Called when a change stream opens or closes. The node must keep a watched storage alive, because the application
   * may hold no reference to it.
   */
  readonly onWatched: (isWatched: boolean) => void
}
