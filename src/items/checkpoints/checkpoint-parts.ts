import type { JournalPosition } from '../../base/model/brand.js'
import type { MarkJournal } from '../../durable/checkpoints/change-marks.js'
import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ItemSettings } from '../storage/amounts.js'
import type { IdempotencyStore } from '../storage/idempotency-store.js'
import type { LedgerRecorder } from '../storage/ledger-recorder.js'
import type { StorageHost } from '../storage/storage-host.js'
import type { WithdrawalDriver } from '../withdrawals/withdrawal-driver.js'

/** What undoing needs of a node. */
export interface UndoParts {
  readonly log: CheckpointLog
  readonly host: StorageHost
  readonly settings: ItemSettings
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  readonly operations: (partition: Partition) => IdempotencyStore
  /** Undefined: no ledger is kept. */
  readonly recorder: LedgerRecorder | undefined
}

/** What checkpoints need of a node. */
export interface CheckpointParts extends UndoParts {
  readonly serverId: string
  readonly runningTime: RunningTime
  readonly partition: (name: string) => Partition | undefined
  /** Whether the peers have had their time to say which writes of this server they know. */
  readonly isCertain: () => boolean
  readonly journal: MarkJournal
  readonly whenDurable: (position: JournalPosition) => Promise<void>
  /** Those of writes that no flush has taken yet. */
  readonly openGroups: () => readonly WriteGroup[]
}
