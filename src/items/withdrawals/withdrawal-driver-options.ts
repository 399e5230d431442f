import type { ReplicaId } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import type { RunningTime } from '../../durable/commit/running-time.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { Partition } from '../../state/partition/partition.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'
import type { ItemEntries } from './core/item-entries.js'
import type { ConflictResolver } from './core/resolver.js'
import type { SettlementConditions } from './core/settlement-conditions.js'
import type { AlsoWrite } from './core/withdraw-request.js'

export interface WithdrawalDriverOptions {
  readonly partition: Partition
  /** Of the partition: which of its entries are one item. */
  readonly entries: ItemEntries
  readonly environment: Environment
  readonly runningTime: RunningTime
  readonly resolver: ConflictResolver
  readonly conditions: SettlementConditions
  readonly groupOf: (partition: Partition) => WriteGroup
  /** Sends a message to the server of a replica, if it is linked; it may get lost. */
  readonly send: (replica: ReplicaId, message: Uint8Array) => void
  /** A withdrawal of this server has been taken back. */
  readonly onCompensated: (withdrawal: ProvisionalWithdrawal) => void
  readonly onParked: (withdrawal: ProvisionalWithdrawal) => void
  readonly onSettled: (withdrawal: ProvisionalWithdrawal) => void
}

export interface BackedOptions {
  readonly timeoutMs: number
  readonly signal: AbortSignal | undefined
  readonly alsoWrite: AlsoWrite | undefined
}
