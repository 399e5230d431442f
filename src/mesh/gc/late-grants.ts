import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { TimerScope } from '../../base/util/timer-scope.js'
import { type Fold, isUpTo } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'
import { hasWritesUpTo, type LevelRead, type LevelReads } from '../gossip/core/level-reads.js'
import type { Holding } from '../membership/core/retirement.js'
import { rowsIn } from '../membership/core/retiring.js'

export interface LateGrantsOptions {
  readonly reads: Pick<LevelReads, 'begin' | 'cancel'>
  readonly standingReportOf: (server: string) => Holding | undefined
}

/** An answer may name writes that are lost before they arrive, so the question is repeated after this time. */
const READ_MS = 5_000

/**
 * A server's acknowledgement of a fold can overtake the grants that it made to the retired server before. If such a grant
 * arrived after the successor's last scan, the successor could spend it while its giver takes it back. The successor
 * therefore first catches up with every server that has acknowledged the fold.
 */
export class LateGrants {
  /** For each fold, the servers that were asked for their vector, and whether it has been reached. It goes with the fold. */
  private readonly asked = new WeakMap<Fold, Map<string, boolean>>()

  constructor(
    private readonly options: LateGrantsOptions,
    private readonly timers: TimerScope,
  ) {}

  /** Returns those of the servers whose grants to `last` may still be on their way. All that run must hold the fold by now. */
  mayComeFrom(servers: readonly string[], partition: Partition, last: ReplicaId): string[] {
    const fold = partition.ownReplica.folds.find((own) => isUpTo(last, own.last))
    // Only the release is left of a retirement that had ended before a recovery of the Raft group brought it back.
    if (!fold) return []
    const asked = this.asked.get(fold) ?? new Map<string, boolean>()
    this.asked.set(fold, asked)
    return servers.filter((server) => {
      const report = this.options.standingReportOf(server)
      if (report) return !hasOwnWritesOf(server, report, partition)
      if (!asked.has(server)) this.ask(server, partition, asked)
      return !asked.get(server)
    })
  }

  private ask(from: string, partition: Partition, asked: Map<string, boolean>): void {
    const { reads } = this.options
    const read: LevelRead = { partition, level: 'STRONG', from, ready: () => asked.set(from, true) }
    asked.set(from, false)
    reads.begin(read)
    this.timers.after(READ_MS, () => {
      reads.cancel(read)
      if (!asked.get(from)) asked.delete(from)
    })
  }
}

function hasOwnWritesOf(server: string, report: Holding, partition: Partition): boolean {
  return rowsIn(report.portions, partition.name)
    .filter(({ replica }) => serverOfReplica(replica) === server)
    .every(({ number, replica }) => hasWritesUpTo(partition, replica, number))
}
