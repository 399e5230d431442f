import type { Logger } from '../../base/model/logger.js'
import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import type { Transit } from '../../state/table/namespace.js'
import type { Routes } from './routes.js'

/**
 * Tells whether the transfer behind items in transit has been deleted, or now connects other storages.
 *
 * Items travel by gossip and can overtake the creation of their transfer, so the local copy of the strong keys proves
 * nothing by itself. It does after a read barrier that began when the items were already here.
 */
export class AbandonedTransfers {
  /** The ids that wait for the next barrier, which empties the set. */
  private suspected = new Set<string>()
  /** The ids that the last barrier covered. The next barrier replaces them. */
  private covered = new Set<string>()
  private isAsking = false

  constructor(
    private readonly store: Pick<StrongKeys, 'barrier'>,
    private readonly routes: Pick<Routes, 'stillLeads'>,
    private readonly logger: Logger,
  ) {}

  /** Returns false until it is certain, so the caller asks again later. */
  has({ origin, target }: Transit): boolean {
    if (!origin || this.routes.stillLeads({ origin, target })) return false
    if (this.covered.has(origin.transferId)) return true
    this.suspected.add(origin.transferId)
    return false
  }

  /** Begins a barrier for the transfers that `has` was unsure about. */
  verify(): void {
    if (this.isAsking || this.suspected.size === 0) return
    const asked = this.suspected
    this.suspected = new Set()
    this.isAsking = true
    void this.store
      .barrier()
      .then(
        () => (this.covered = asked),
        // The next look at the items asks again.
        (error: unknown) =>
          this.logger.debug(
            { error },
            'items in transit wait until the mesh confirms that their transfer is gone',
          ),
      )
      .finally(() => (this.isAsking = false))
  }
}
