import type { ItemNames } from '../../base/model/items/item-names.js'
import type { ScopedOperation } from '../../durable/checkpoints/scoped-operation.js'
import { CellKind } from '../../state/model/cell.js'
import { despiteDamage } from '../../state/packed/damage.js'
import type { Partition } from '../../state/partition/partition.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import { inTurns } from './in-turns.js'
import { awaitStartupCheck } from './startup-wait.js'

/**
 * Rewrites the undo log to the present keys of renamed items. A rename may be ended long before a player returns, and
 * an undo would then put the items back under an id that the game no longer has.
 * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError
 */
export async function followRenames(parts: CheckpointParts, names: ItemNames): Promise<void> {
  if (names.isEmpty) return
  const { host, journal, log, whenDurable } = parts
  for await (const some of inTurns(host.environment.scheduler, log.undoableOperations())) {
    for (const operation of some) convertDeposits(parts, operation, names)
    const records = some.flatMap((operation) => log.rename(operation, names) ?? [])
    if (records.length > 0) await whenDurable(journal.append(records))
  }
}

/** The same for the tallies, which stand in for the undo log of a lost disk. @throws as `followRenames` */
export async function followRenamesInTallies(
  parts: CheckpointParts,
  partitions: () => Iterable<Partition>,
  names: ItemNames,
): Promise<void> {
  // An older copy of a directory would overwrite later tallies.
  await awaitStartupCheck(parts, Number.POSITIVE_INFINITY)
  parts.host.requireWritable()
  for (const partition of partitions())
    if (partition.takes === 'everything')
      parts.log.tallies?.followRenames(partition, (item) => names.confirmed.current(item))
}

/** A server that restarts without a majority applies no rename, so an undo must find its items under the key that the log has. */
function convertDeposits(parts: CheckpointParts, operation: ScopedOperation, names: ItemNames): void {
  const partition = parts.partition(operation.partition)
  if (partition?.takes !== 'everything' || !parts.host.isWritable) return
  for (const { deposited, item, storage } of operation.changes) {
    if (deposited <= 0 || names.current(item) === item) continue
    const { entries, escrow } = parts.withdrawals(partition)
    const entry = despiteDamage(() => partition.table.findNamespace(CellKind.counter, storage))?.entries.get(
      item,
    )
    // Asking for the rights under the present name moves them there.
    if (entry !== undefined) escrow.spendable(entries.current(entry))
  }
}
