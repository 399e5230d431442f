import { ConflictError, NotFoundError } from '../../base/model/errors.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { isUndone } from '../../durable/checkpoints/scoped-operation.js'
import type { SaveOwner } from '../handover/save-owner.js'
import type { SaveParts } from '../save-parts.js'

/**
 * Lets an operator give up on a save that cannot be loaded, whose key is `scope`. All of its moves that the undo log still
 * has become final, and their number is returned. If the save is loaded after all, the storages stay as they are, and its
 * inventory is corrected by those moves instead.
 * @throws NotFoundError, ConflictError, NotRunningError, DiskFullError, JournalFailedError
 */
export async function settleSave(parts: SaveParts, owner: SaveOwner, scope: string): Promise<number> {
  const { host, journal, log, whenDurable } = parts
  host.requireWritable()
  if (!log.unreconciled().includes(scope))
    throw new NotFoundError(`no save of ${scope} needs this server: \`silo-mesh saves\` lists those that do`)
  if (owner.isReconciling(scope))
    throw new ConflictError(`the save of ${scope} is being loaded, which undoes its moves`)
  const moves = log.since(scope, { at: 0 }).filter((each) => !isUndone(each) && !log.isFinal(each))
  await whenDurable(changeMarks(journal, [log.settling(scope)]))
  return moves.length
}
