import type { CheckpointLog } from '../../durable/checkpoints/checkpoint-log.js'
import type { JournalNote } from '../../state/partition/journal-notes.js'
import type { ProvisionalWithdrawal } from '../../state/partition/provisional.js'

/**
 * Logs that the game has acknowledged a compensation, and returns the note for the acknowledging write. The game takes
 * the items back at that moment. If it later returns to a save that still holds them, this entry is the only trace.
 */
export function compensationNote(
  log: CheckpointLog,
  partition: string,
  { amount, caller, id, item, storage }: ProvisionalWithdrawal,
  wallMs: number,
): JournalNote | undefined {
  if (caller === undefined || !log.isFollowed(caller.scopes)) return undefined
  return log.add({
    number: log.nextNumber,
    undone: 0,
    id,
    madeAtMs: Math.floor(wallMs),
    scopes: caller.scopes,
    by: caller.by,
    operationId: caller.operationId,
    isWithdrawal: false,
    isCompensation: true,
    partition,
    storage,
    changes: [{ storage, item, deposited: amount, withdrawn: 0 }],
  })
}
