import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { Partition } from '../../state/partition/partition.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'
import type { ItemSettings } from './amounts.js'
import type { IdempotencyStore } from './idempotency-store.js'
import type { LedgerRecorder } from './ledger-recorder.js'
import type { StorageHost } from './storage-host.js'

/** What a storage is made from. */
export interface StorageParts {
  readonly id: string
  /** The world whose partition it lives in; undefined: the shared one. */
  readonly world: string | undefined
  readonly partition: Partition
  readonly host: StorageHost
  readonly withdrawals: WithdrawalDriver
  readonly operations: IdempotencyStore
  readonly settings: ItemSettings
  /** Takes up the operations that name scopes. */
  readonly checkpoints: CheckpointLog
  /** Durability 'sync': calls that are awaited resolve only when the journal holds what they have written. */
  readonly awaitsDisk: boolean
  /** Undefined: no ledger is kept. */
  readonly recorder: LedgerRecorder | undefined
  /** Called when a watcher begins or ends. The node must hold a watched storage, because the application need not. */
  readonly onWatched: (isWatched: boolean) => void
}
