import type { ItemNames } from '../../base/model/items/item-names.js'
import type { CheckpointParts } from './checkpoint-parts.js'
import { inTurns } from './in-turns.js'

/**
 * Rewrites the undo log to the present keys of renamed items. A rename may be ended long before a player returns, and
 * an undo would then put the items back under an id that the game no longer has.
 * @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError
 */
export async function followRenames(
  { host, journal, log, whenDurable }: CheckpointParts,
  names: ItemNames,
): Promise<void> {
  if (names.isEmpty) return
  for await (const some of inTurns(host.environment.scheduler, log.unsealed())) {
    const records = some.flatMap((operation) => log.rename(operation, names) ?? [])
    if (records.length > 0) await whenDurable(journal.append(records))
  }
}
