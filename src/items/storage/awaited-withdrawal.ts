/** The exits of awaited withdrawals: what they wait for once the items are taken, and how they fail then (invariant W28). */

import type { ConsistencyLevel } from '../../base/model/consistency.js'
import { AbortedError, LevelNotReachedError, OutcomeUnknownError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { scopeKeys } from '../../durable/checkpoints/scope.js'
import type { ReachOptions } from '../levels/levels.js'
import type { OperationOptions } from '../withdrawals/withdraw-options.js'
import type { Receipt } from './receipt.js'
import type { PartitionParts } from './storage-parts.js'

/** The wait for rights may use up a call's timeout. A healthy disk must not fail the call then, so it gets as long again, within these bounds. */
const DISK_GRACE_MS = { least: 100, most: 1_000 } as const

const REPEAT_ADVICE =
  'Nothing is put back. Hand the items out once the withdrawal is durable, and repeat the call only under the same operation id'

/** One call of `withdraw`, `take`, `borrowingBatch` or `drain`. */
export class AwaitedWithdrawal {
  private untilMs = 0

  constructor(
    private readonly parts: PartitionParts,
    private readonly timeoutMs: number,
    private readonly scope: OperationOptions['scope'],
  ) {
    this.restart()
  }

  /** Starts the timeout anew, because the time that a backup holds a call does not count. */
  restart(): void {
    this.untilMs = this.parts.host.environment.clock.monotonicMs() + this.timeoutMs
  }

  /**
   * Holds the receipt back until the caller may hand the items out. No signal ends this wait, since a caller that has
   * lost interest still has to learn what it has taken.
   * @throws OutcomeUnknownError, which carries the receipt
   */
  async onDisk<Made extends Receipt>(receipt: Made): Promise<Made> {
    if (!this.isInStepWithSave) return this.withinTimeout(receipt)
    return whenSynced(this.parts, receipt, 'Repeat the call only under its operationId')
  }

  /** As `onDisk`, and then waits for the level in the time that is left. @throws as `reachedAfterTake` */
  async atLevel<Made extends Receipt>(
    receipt: Made,
    level: ConsistencyLevel,
    signal: AbortSignal | undefined,
  ): Promise<Made> {
    using _entered = this.parts.moveGate.enter()
    await this.withinTimeout(receipt)
    await reachedAfterTake(receipt, level, { timeoutMs: this.leftMs, ...(signal && { signal }) })
    return receipt
  }

  /**
   * A save with a mark is stored only after the journal, so a crash forgets both sides of the move or neither. Waiting
   * would only let a save fall between the write and the game's side.
   */
  private get isInStepWithSave(): boolean {
    return this.scope !== undefined && this.parts.checkpoints.isFollowed(scopeKeys(this.scope))
  }

  private get leftMs(): number {
    return Math.max(0, this.untilMs - this.parts.host.environment.clock.monotonicMs())
  }

  private async withinTimeout<Made extends Receipt>(receipt: Made): Promise<Made> {
    if (receipt.state === 'durable') return receipt
    const { host, moveGate } = this.parts
    using _entered = moveGate.enter()
    const { least, most } = DISK_GRACE_MS
    // A timeout of 0 only says that the call does not wait for other servers.
    const graceMs = Math.min(Math.max(this.timeoutMs || most, least), most)
    try {
      await durableWithin(host.environment.scheduler, receipt, Math.max(this.leftMs, graceMs))
      return receipt
    } catch (error) {
      throw notOnDisk(receipt, error, REPEAT_ADVICE)
    }
  }
}

/**
 * The exit of a withdrawal that a save is kept in step with. Only durability 'sync' makes it wait for the journal.
 * @throws OutcomeUnknownError, which carries the receipt
 */
export async function whenSynced<Made extends Receipt>(
  { awaitsDisk, moveGate }: Pick<PartitionParts, 'awaitsDisk' | 'moveGate'>,
  receipt: Made,
  advice: string,
): Promise<Made> {
  using _entered = moveGate.enter()
  try {
    if (awaitsDisk) await receipt.durable
    return receipt
  } catch (error) {
    throw notOnDisk(receipt, error, advice)
  }
}

/**
 * Waits until a backed or provisional withdrawal has reached its level.
 * @throws LevelNotReachedError, AbortedError or OutcomeUnknownError, each of which carries the receipt
 */
export async function reachedAfterTake(
  receipt: Receipt,
  level: ConsistencyLevel,
  options: ReachOptions,
): Promise<void> {
  try {
    // A backed withdrawal is already final, so STRONG only adds replication to a majority.
    await receipt.reached(level === 'STRONG' ? 'QUORUM' : level, options)
  } catch (error) {
    if (error instanceof LevelNotReachedError || error instanceof AbortedError) {
      error.message += ` (${taken(receipt)})`
      throw error.carrying(receipt)
    }
    // The other errors would tell the caller that nothing was taken.
    const detail = `${taken(receipt)}, but ${level} is not reached (${(error as Error).message}). ${REPEAT_ADVICE}`
    throw new OutcomeUnknownError(detail, { cause: error }).carrying(receipt)
  }
}

/** A disk can hang for hours, so a caller whose time is up must not remain among the waiters. */
function durableWithin(scheduler: Scheduler, receipt: Receipt, timeoutMs: number): Promise<void> {
  const { leave, reached } = receipt.durableUntilLeft()
  return new Promise((resolve, reject) => {
    const timer = scheduler.after(timeoutMs, () => {
      leave()
      reject(new Error(`the disk has not answered within ${Math.round(timeoutMs)} ms`))
    })
    reached.then(resolve, reject).finally(() => timer.cancel())
  })
}

function notOnDisk(receipt: Receipt, cause: unknown, advice: string): OutcomeUnknownError {
  const detail = `${taken(receipt)}, but not on disk yet (${(cause as Error).message}). ${advice}`
  return new OutcomeUnknownError(detail, { cause }).carrying(receipt)
}

/** The receipt of a batch has no amount. */
function taken({ amount }: Receipt): string {
  return amount > 0n ? `${amount} taken` : 'taken'
}
