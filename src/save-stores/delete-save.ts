import { ConflictError, SaveInUseError } from '../base/model/errors.js'
import { takeOverFactsOf } from '../saves/core/save-envelope.js'
import { parseSaveMark } from '../saves/core/save-mark.js'
import type { StoredSave } from '../saves/save-options.js'
import { StrandedSaveError } from './carry-over.js'
import type { SaveSlot } from './save-slot.js'

const MAX_ROUNDS = 10

/**
 * Removes a closed save, and returns whether there was one. A login that comes in between changes the mark, so the removal
 * has no effect and the next round refuses the save. The copies go first, so that a deletion which fails leaves a save by which
 * it is found again.
 * @throws SaveInUseError, ConflictError, SaveDamagedError
 */
export async function deleteSave(
  slot: SaveSlot,
  signal: AbortSignal,
  removeCopies: () => Promise<void>,
): Promise<boolean> {
  for (let round = 0; round < MAX_ROUNDS; round++) {
    signal.throwIfAborted()
    const save = await slot.read({ signal, needsPrimary: true }).catch((error: unknown) => {
      if (error instanceof StrandedSaveError) return { state: null, mark: error.formerMark }
      throw error
    })
    if (!save) return false
    requireSettled(save)
    await removeCopies()
    if (await slot.remove(save.mark, signal)) return true
  }
  throw new ConflictError('the save has changed at each attempt to delete it; try again')
}

/**
 * Refuses a save that is open or unreconciled. Its marks are the only pointers into the undo logs, so its unsaved moves
 * could never be undone.
 */
function requireSettled({ mark: text, state }: StoredSave<unknown>): void {
  const mark = parseSaveMark(text)
  if (!mark) return
  const { scope } = mark.checkpoint
  if (!mark.isClean) throw new SaveInUseError(scope, mark.owner)
  const owners = takeOverFactsOf(state, scope).carried.map(({ owner }) => owner)
  if (owners.length > 0)
    throw new ConflictError(
      `the save of ${scope} has moves that server ${owners.join(', ')} has yet to reconcile; once that server is back or retired, open and close the save, and then delete it`,
    )
}
