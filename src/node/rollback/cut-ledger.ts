import { type LedgerCut, MAX_UNSETTLED, type Unsettled } from '../../audit/core/unsettled.js'
import { pause } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { inSlices } from '../../base/util/slices.js'
import { isUndone } from '../../durable/checkpoints/scoped-operation.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import { LINE_LAG_MS } from '../../durable/ledger/core/reversals.js'
import { type LedgerFilter, passes } from '../../durable/ledger/entry.js'
import type { DuplicateOperation } from '../../items/retries/duplicate-operation.js'
import type { RollbackAccess } from '../access/rollback.js'

/**
 * Fixes the end of this server's part in a rollback. The order matters: an operation that is no longer unsettled when the
 * list is made has its undo or compensation in the ledger after the flush.
 */
export async function cutLedger(core: RollbackAccess, filter: LedgerFilter): Promise<LedgerCut> {
  const { clock, scheduler } = core.environment
  core.recorder?.writeSums()
  const untilMs = Math.min(filter.untilMs ?? Number.POSITIVE_INFINITY, Math.floor(clock.wallMs()) + 1)
  // Whatever happens after this pause has a later time.
  await pause(scheduler, 2)
  const item = filter.item && core.itemNames.current(filter.item)
  const wanted = { ...filter, item, sinceMs: (filter.sinceMs ?? 0) - LINE_LAG_MS, untilMs }
  // A plan owns the lines within its range, so none may appear there later. A held line may name its item as before a rename.
  await core.recorder?.containerLines?.writeMatching({ ...wanted, item: undefined })
  const found = new Map<string, Unsettled>()
  const add = (each: Unsettled) => {
    const key = [each.storage, each.world, each.item, each.by, each.operationId].join('\n')
    const known = found.get(key)
    if (known ? each.sinceMs < known.sinceMs : found.size <= MAX_UNSETTLED) found.set(key, each)
  }
  const addIfWanted = (each: Omit<Unsettled, 'operationId'>, scopes: readonly string[] = []) => {
    if (
      passes(
        { ...each, scopes, item: core.itemNames.current(each.item), type: 'deposit', timeMs: each.sinceMs },
        wanted,
      )
    )
      add({ ...each, operationId: undefined })
  }
  for (const partition of core.durableState.partitions.byName.values()) {
    if (partition.takes !== 'everything') continue
    const world = worldOfPartition(partition.name)
    for (const { caller, item, madeAtMs, storage } of core.settlements.of(partition).open())
      addIfWanted(
        { reason: 'withdrawal', storage, world, item, by: caller?.by, sinceMs: Math.floor(madeAtMs) },
        caller?.scopes,
      )
  }
  for (const duplicate of core.duplicates.list())
    if (duplicate.state === 'reversing') add(unsettledOf(duplicate))
  await inSlices(core.environment, core.durableState.checkpoints.undoableOperations(), (operation) => {
    if (operation.isCompensation || isUndone(operation) || core.durableState.checkpoints.isFinal(operation))
      return
    const { by, changes, madeAtMs: sinceMs, partition, scopes } = operation
    const world = worldOfPartition(partition)
    for (const { item, storage } of changes)
      addIfWanted({ reason: 'save', storage, world, item, by, sinceMs }, scopes)
  })
  if (core.isWritable) await core.flush('LOCAL', {})
  await nextTurn(scheduler)
  return { untilMs, unsettled: found.size > MAX_UNSETTLED ? undefined : [...found.values()] }
}

/**
 * What a stopped member may still reverse although its standing report knew nothing of it. It may have stopped before it saw the twin of
 * one of its deposits, and takes that deposit back at its return even if another server has reported the duplicate meanwhile.
 */
export function duplicatesOf({ duplicates }: RollbackAccess, serverId: string): Unsettled[] {
  const mayBeTakenBack = ({ attempts }: DuplicateOperation) =>
    attempts.slice(1).some((attempt) => attempt.serverId === serverId)
  return duplicates.list().filter(mayBeTakenBack).map(unsettledOf)
}

function unsettledOf({ operationId, storage, world }: DuplicateOperation): Unsettled {
  return { reason: 'duplicate', storage, world, item: '', by: undefined, operationId, sinceMs: 0 }
}
