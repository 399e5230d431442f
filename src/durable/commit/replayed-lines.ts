import type { ReplayedOperation } from '../checkpoints/checkpoint-log.js'
import type { JournalledMove } from '../ledger/core/crash-gaps.js'
import type { LedgerLine } from '../ledger/entry.js'
import { worldOfPartition } from './partitions.js'

/**
 * The ledger's lines of an operation in the journal. Only a single move of which nothing is undone gets its mark, without which
 * `lostLines` does not write it again. The journal lacks the group of a batch, and the lines of an undo.
 */
export function replayedLines({ changes, mark, operation }: ReplayedOperation): LedgerLine[] {
  const { by, isCompensation, isWithdrawal, madeAtMs, operationId, partition, scopes, undone } = operation
  if (isCompensation) return []
  const isWhole = mark !== undefined && changes.length === 1 && !(undone > 0)
  return changes.flatMap(({ deposited, item, storage, withdrawn }) => {
    const line = (type: 'deposit' | 'withdraw'): LedgerLine => ({
      type,
      timeMs: madeAtMs,
      storage,
      world: worldOfPartition(partition),
      item,
      amount: BigInt(type === 'deposit' ? deposited : withdrawn),
      by,
      operationId,
      withdrawalId: isWithdrawal ? operation.id : undefined,
      kind: type === 'deposit' ? undefined : 'backed',
      group: 0,
      outcome: 'durable',
      code: undefined,
      scopes,
      ...(isWhole && { marks: [mark.text] }),
    })
    return [...(deposited > 0 ? [line('deposit')] : []), ...(withdrawn > 0 ? [line('withdraw')] : [])]
  })
}

/** Nothing unless a session in another process has made the operation. */
export function replayedMoves({ changes, mark, operation }: ReplayedOperation): JournalledMove[] {
  const { madeAtMs, number, scopes } = operation
  if (!mark?.saveNumber) return []
  return [{ scope: scopes[0]!, operation: number, timeMs: madeAtMs, lineCount: changes.length }]
}
