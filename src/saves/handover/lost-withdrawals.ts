/**
 * The provisional withdrawals of a save whose server has lost its undo log. Their outcomes may come after the loss, and then only the
 * server that has inherited them can acknowledge a compensation. It writes the tally that the lost server would have written.
 */

import { FrameError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import { TALLY_KEPT_MS, tagOf, tallyToWire } from '../../durable/checkpoints/tally-cells.js'
import { CellKind } from '../../state/model/cell.js'
import { subtractQuantities } from '../../state/model/quantity.js'
import type { Partition } from '../../state/partition/partition.js'
import {
  isUnfinished,
  type ProvisionalWithdrawal,
  readProvisional,
} from '../../state/partition/provisional.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'

/** `isPending` says that this server's latest write of it has yet to reach the journal. */
type Unfinished = ProvisionalWithdrawal & { readonly isPending: boolean }

/** The namespace of these tallies, which belongs to no replica. */
export const OF_HEIRS = 'heirs'

/**
 * Tallies the compensations that this server holds for the save. Returns the servers that still have unfinished withdrawals of it in the
 * partition. The tallies are complete once there are none.
 */
export function finishLostWithdrawals(
  { acknowledge, log, runningTime }: SaveParts,
  partition: Partition,
  { checkpoint: { scope, text } }: SaveMark,
): string[] {
  const { own, table } = partition
  const holders = new Set<string>()
  for (const { amount, caller, id, isPending, item, replica, state, storage } of unfinishedIn(
    partition,
    scope,
  )) {
    const holder = serverOfReplica(replica)
    holders.add(holder)
    // A session that is open here has long had its handover, and collects its own compensations.
    const isDue = state === 'compensated' && !isPending && !log.fence.guardOf(scope)
    if (!isDue || holder !== serverOfReplica(partition.ownReplica.replica)) continue
    // The tally goes first, so that whoever sees the acknowledgement has it too. Its key makes a repetition harmless.
    const sums = [{ tag: tagOf(text), operation: 0, gain: subtractQuantities(0, amount) }]
    const tally = tallyToWire({ by: caller?.by ?? null, storage, item, named: null, sums })
    const entry = table.entry(table.namespace(CellKind.tally, OF_HEIRS), `.${id}`)
    own.setObject(entry, [Math.ceil(runningTime.nowMs()) + TALLY_KEPT_MS, tally])
    acknowledge(id)
  }
  return [...holders]
}

/** An outcome counts once it is in the journal, since a crash would otherwise have the compensation collected again. */
function unfinishedIn(partition: Partition, scope: string): Unfinished[] {
  const found: Unfinished[] = []
  for (const { entries, kind } of partition.table.awakeNamespaces()) {
    if (kind !== CellKind.provisional) continue
    for (const entry of entries.values())
      try {
        const withdrawal = readProvisional(partition, entry)?.withdrawal
        if (!withdrawal?.caller?.scopes.includes(scope)) continue
        const isPending = partition.own.pendingObject(entry) !== undefined
        if (isUnfinished(withdrawal.state) || isPending) found.push({ ...withdrawal, isPending })
      } catch (error) {
        // Nobody will ever settle a withdrawal that cannot be read.
        if (!(error instanceof FrameError)) throw error
      }
  }
  return found
}
