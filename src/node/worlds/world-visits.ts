import { SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { hostPartition } from '../../durable/commit/hosting.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { Retirements } from '../../mesh/membership/retirements.js'
import type { Partition } from '../../state/partition/partition.js'

/** How long one attempt may wait for the world's data, and for another host to take it. */
const ATTEMPT_MS = 10_000
const RETRY_MS = 2_000

/** The parts of a node that a visit uses. */
export interface VisitParts extends Pick<StorageHost, 'isWritable' | 'read'> {
  readonly environment: Environment
  readonly durableState: DurableState
  readonly settlements: WithdrawalDrivers
  readonly retirements: Retirements
  partition(name: string): Partition | undefined
  on(name: 'stopped', listener: () => void): void
}

export interface WorldVisitsOptions {
  readonly core: VisitParts
  readonly logger: Logger
  /** Hands over all that this server has in a partition, and drops it. */
  readonly giveUp: (partition: Partition, untilMs: number) => Promise<void>
  /** Tells peers that this server's set of partitions has changed. */
  readonly announce: () => void
}

/**
 * Recovers rights that were granted to a server just as it dropped their world. Such rights count in the quantity,
 * but no other server can use them. When another host asks for them, this server *visits* the world: it hosts the
 * world again, hands the rights over and drops it. The heir of a retired server visits a world in the same
 * way, to finish its fold there, and so does a server whose grants to the retired one must be redirected. Visits are invisible to the application.
 */
export class WorldVisits {
  /** The dropped worlds that are being visited. Each is removed when its visit ends. */
  private readonly underWay = new Map<string, Promise<void>>()
  private stopped = false

  constructor(private readonly options: WorldVisitsOptions) {
    const { core } = options
    core.settlements.askedElsewhere = (name, known) => this.asked(name, known)
    core.retirements.onWorldNeeded = (name) => {
      if (core.isWritable && !this.underWay.has(name)) this.begin(name)
    }
    core.on('stopped', () => {
      this.stopped = true
    })
    // Resume the visits that the last stop interrupted.
    for (const name of core.durableState.partitions.visited) {
      core.partition(name)!.takes = 'merges'
      this.begin(name)
    }
  }

  /** Resolves when no visit of the partition is under way. */
  async end(name: string): Promise<void> {
    await this.underWay.get(name)
  }

  /**
   * Starts a visit, unless the requester has not seen all of this server's writes and may be asking for rights that
   * were already handed over.
   */
  private asked(name: string, known: number): void {
    const { durableState, isWritable } = this.options.core
    const { dropped } = durableState.partitions
    const written = dropped.get(name)?.known(durableState.incarnation.replica)
    if (isWritable && written !== undefined && known >= written && !this.underWay.has(name)) this.begin(name)
  }

  private begin(name: string): void {
    const { logger } = this.options
    const visit = this.visit(name)
      .catch((error: unknown) =>
        logger.error(
          { partition: name, error },
          'rights in a dropped world could not be handed over, and remain stranded on this server',
        ),
      )
      .finally(() => this.underWay.delete(name))
    this.underWay.set(name, visit)
  }

  /** Ends early when the application hosts the world again. */
  private async visit(name: string): Promise<void> {
    const { announce, core, giveUp, logger } = this.options
    const { durableState, environment, settlements } = core
    const { visited } = durableState.partitions
    if (!core.partition(name)) {
      hostPartition(durableState, name, true)
      core.partition(name)!.takes = 'merges'
      settlements.host(core.partition(name)!)
      environment.probe?.hostingChanged?.({ partition: name, isHosted: true })
      announce()
    }
    const partition = core.partition(name)!
    while (!this.stopped && visited.has(name)) {
      if (core.retirements.needsPartition(name)) {
        await pause(environment.scheduler, RETRY_MS)
        continue
      }
      try {
        await core.read(partition, { level: 'QUORUM', timeoutMs: ATTEMPT_MS }, () => undefined)
        if (visited.has(name)) await giveUp(partition, environment.clock.monotonicMs() + ATTEMPT_MS)
      } catch (error) {
        if (!(error instanceof SiloMeshError)) throw error
        logger.warn({ partition: name, error }, 'rights in a dropped world could not be handed over yet')
        if (visited.has(name)) await pause(environment.scheduler, RETRY_MS)
      }
    }
  }
}
