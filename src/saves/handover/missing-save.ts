import { flagOfScope } from '../../base/model/advised-commands.js'
import { SaveDamagedError } from '../../base/model/errors.js'
import type { SaveParts } from '../save-parts.js'

/**
 * Refuses a first login while this server has moves that followed a save, which must then be in another store.
 * @throws SaveDamagedError
 */
export function requireNoOpenMoves(log: SaveParts['log'], key: string): void {
  if (log.hasOpenMoves(key))
    throw new SaveDamagedError(
      key,
      `the store has no such save, although this server has moves that followed one. Name the store that has it, or if it is gone for good, run \`silo-mesh saves settle ${flagOfScope(key)}\` here`,
    )
}
