import { CheckpointTooOldError } from '../../base/model/errors.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import {
  describeDoubts,
  endsWithUndoneMark,
  itemsToCount,
  judgeByCheckpoint,
  type NetMove,
  type StorageMove,
  takeBack,
} from './core/lacked-moves.js'
import { readLackedLines } from './lacked-lines.js'
import type { Reconciliation, RemainingItems } from './reconciliation.js'

/**
 * Corrects a save whose mark a later commit has replaced. The operations since that commit can still be undone, and the
 * ledger has the earlier ones.
 * @throws CheckpointTooOldError if lines are missing, DiskError, and what `undo` throws
 */
export async function correctCheckpoint(
  parts: CheckpointParts,
  checkpoint: MarkFacts,
  count: (item: string) => number | bigint,
  undo: (mark: MarkFacts) => Promise<Reconciliation>,
): Promise<Reconciliation> {
  await lackedMoves(parts, checkpoint)
  const [committed] = parts.log.keptMarks(checkpoint.scope)
  const undone = committed && (await undo({ ...committed, scope: checkpoint.scope }))
  const moves = await lackedMoves(parts, checkpoint)
  const { left, taken } = takeBack(
    moves,
    new Map(itemsToCount(moves).map((item) => [item, BigInt(count(item))])),
  )
  return jsonSafe({
    operations: undone?.operations ?? [],
    remaining: taken.map(remainingOf),
    uncorrected: left.map(remainingOf),
  })
}

/** A mark has no wall time, so the ledger has to reach back to a move that precedes it. */
async function lackedMoves(parts: CheckpointParts, checkpoint: MarkFacts): Promise<readonly NetMove[]> {
  const save = {
    checkpoint,
    owner: parts.serverId,
    sinceMs: 0,
    lacks: judgeByCheckpoint(checkpoint),
    mayBeAbandoned: endsWithUndoneMark,
    staysOnOwner: true,
  }
  const { doubts, moves } = await readLackedLines(parts, save)
  if (doubts.length === 0) return moves
  throw new CheckpointTooOldError(
    `a later save has been committed since that checkpoint, and ${describeDoubts(doubts, moves)}. Load the newest save, or go on with begin(scope, { accept: true })`,
  )
}

function remainingOf({ amount, item, storage, world }: StorageMove): RemainingItems {
  const [deposited, withdrawn] = amount > 0n ? [amount, 0n] : [0n, -amount]
  return jsonSafe({ by: undefined, world, storage, item, deposited, withdrawn })
}
