import type { JournalPosition } from '../../base/model/brand.js'
import type { ItemHistory } from '../../base/model/items/item-history.js'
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
import type { Repairs, SaveToRead, ScopeLines } from './core/lacked-moves.js'

/** The parts of a node that undoing operations depends on. */
export interface UndoParts {
  readonly log: CheckpointLog
  readonly host: StorageHost
  readonly settings: ItemSettings
  readonly withdrawals: (partition: Partition) => WithdrawalDriver
  readonly operations: (partition: Partition) => IdempotencyStore
  /** Undefined if the node keeps no ledger. */
  readonly recorder: LedgerRecorder | undefined
  /** Resolves when this server knows every rename that was committed before it started, or the time is up. Never rejects. */
  readonly learnRenames: (timeoutMs: number) => Promise<void>
}

/** The parts of a node that checkpoints depend on. */
export interface CheckpointParts extends UndoParts {
  readonly serverId: string
  /** Names the latest restore of the whole mesh, if there has been one. */
  readonly latestRestore: () => string | undefined
  readonly runningTime: RunningTime
  readonly partition: (name: string) => Partition | undefined
  /** Whether the startup check has finished, in which peers would reveal that this server has lost writes. */
  readonly isCertain: () => boolean
  readonly journal: MarkJournal
  readonly whenDurable: (position: JournalPosition) => Promise<void>
  /** The group commits of the writes that have not been handed to the journal yet. */
  readonly openGroups: () => readonly WriteGroup[]
  /** Reads the lines of the mark's scope from all ledgers, from a wall time of the mark's server on. @throws DiskError */
  readonly linesSince: (save: SaveToRead) => Promise<ScopeLines>
  /** Reads the rollbacks and the restores of storages that may follow a wall time of any server. @throws DiskError */
  readonly repairsSince: (sinceMs: number) => Promise<Repairs>
  readonly itemHistory: () => ItemHistory
}
