import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import type { Decided, Decisions } from './decisions.js'
import { inTurns } from './in-turns.js'
import { Undo } from './undo.js'

/** The operations since a mark, oldest first, and what has become of each. */
export interface UndoneToMark extends Pick<Decided, 'outcomeOf'> {
  readonly operations: readonly ScopedOperation[]
}

/**
 * Takes the storages back to a mark as far as the decisions and the available rights allow, and resolves when that is
 * durable. It can be repeated after any failure, because the log records what has been undone. The save of a game in
 * another process has a `position` beyond its mark, and may not be on disk yet.
 * @throws CheckpointUnknownError, CheckpointTooOldError, NotRunningError, DiskFullError, JournalFailedError, OverloadedError
 */
export async function undoToMark(
  parts: CheckpointParts,
  facts: MarkFacts,
  decisions: Decisions,
  untilMs: number,
  position?: number,
): Promise<UndoneToMark> {
  const { host, journal, log, openGroups, partition, runningTime, whenDurable, withdrawals } = parts
  const { scope } = facts
  const { at } = log.requireKept(facts, runningTime.nowMs())
  const operations = withoutCancelledCompensations(log.since(scope, { at: position ?? at }))
  const loading = () => (position === undefined ? log.loading(facts) : log.returning(facts))
  const decided = await decisions.of(operations.listed, {
    ...parts,
    scope,
    untilMs,
    compensated: operations.compensated,
  })
  host.requireWritable()
  // The marks are dropped if it turned out in the meantime that this server has lost writes.
  log.require(facts)
  changeMarks(journal, [loading()])
  // The loaded save never had these items. An acknowledgement after the next save would be logged as taking them back.
  for (const operation of decided.compensated) {
    const home = partition(operation.partition)
    if (home && !log.isSavedElsewhere(operation, scope)) withdrawals(home).acknowledge(operation.id)
  }
  await releaseIds(parts, decided.compensated)
  const undoable = decided.undoable.flatMap((operation) => {
    const home = partition(operation.partition)
    return home && !log.isFinal(operation) ? [{ operation, partition: home }] : []
  })
  await new Undo(parts, scope).run(undoable, untilMs)
  // An earlier attempt may have left reversals that are not durable yet, so the wait covers every write so far.
  await Promise.all(openGroups().map((group) => group.durable.wait()))
  log.require(facts)
  await whenDurable(changeMarks(journal, [loading()]))
  return { operations: operations.listed, outcomeOf: decided.outcomeOf }
}

/**
 * Frees the ids of operations that a save has forgotten and that no reversal frees. The game would otherwise repeat such
 * an operation, be told that it has succeeded, and change the save although no storage changes. It resolves
 * when the writes are durable.
 */
export async function releaseIds(
  parts: CheckpointParts,
  forgotten: readonly ScopedOperation[],
): Promise<void> {
  const { host, operations, partition } = parts
  const withIds = forgotten.filter(({ operationId }) => operationId !== undefined)
  for await (const some of inTurns(host.environment.scheduler, withIds)) {
    host.requireWritable()
    const groups = new Set<WriteGroup>()
    for (const operation of some) {
      const home = partition(operation.partition)
      if (home?.takes !== 'everything') continue
      operations(home).release(operation)
      groups.add(host.groupOf(home))
    }
    await Promise.all([...groups].map(({ durable }) => durable.wait()))
  }
}

/** A withdrawal and its compensation cancel out if both follow the mark. Only the withdrawal is listed then, as undone. */
function withoutCancelledCompensations(operations: readonly ScopedOperation[]) {
  const compensated = new Set(operations.filter((each) => each.isCompensation).map(({ id }) => id))
  if (compensated.size === 0) return { listed: operations, compensated }
  const withdrawn = new Set(operations.filter((each) => each.isWithdrawal).map(({ id }) => id))
  return {
    listed: operations.filter((each) => !(each.isCompensation && withdrawn.has(each.id))),
    compensated,
  }
}
