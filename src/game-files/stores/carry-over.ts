import { SaveDamagedError } from '../../base/model/errors.js'
import { MOVED } from '../../items/saves/core/save-mark.js'
import type { SaveStore, StoredSave } from '../../items/saves/save-options.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import type { SaveSlot } from './save-slot.js'

interface FormerSave {
  readonly store: SaveStore<unknown>
  readonly save: StoredSave<unknown>
}

/**
 * Lets an empty slot stand for the save that one of the former stores holds. The save keeps its mark, so one that a
 * crash left open is reconciled as usual. Servers that race to move it all expect an empty slot, and so only one wins.
 */
export function carryingOver(
  id: string,
  slot: SaveSlot,
  formerStores: readonly SaveStore<unknown>[],
): SaveSlot {
  let isFilled = false

  async function readSlot(signal: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    const save = await slot.read(signal)
    isFilled = save !== undefined
    return save
  }

  async function readFormer(signal: AbortSignal): Promise<FormerSave | undefined> {
    for (const store of formerStores) {
      const save = await store.read({ signal })
      if (save !== undefined) return { store, save }
    }
    return undefined
  }

  async function isEmpty(signal: AbortSignal): Promise<boolean> {
    try {
      return !isFilled && (await readSlot(signal)) === undefined
    } catch (error) {
      if (error instanceof SaveDamagedError) return false
      throw error
    }
  }

  return {
    async read(signal) {
      const save = (await readSlot(signal)) ?? (await readFormer(signal))?.save
      if (!String(save?.mark).startsWith(MOVED)) return save
      // Another server may have moved the save between the two reads.
      const moved = await readSlot(signal)
      if (moved) return moved
      throw new SaveDamagedError(id, 'its former copy is labelled as moved, but this store does not have it')
    },
    async swap(expected, save, signal) {
      const former = (await isEmpty(signal)) ? await readFormer(signal) : undefined
      if (!former) return slot.swap(expected, save, signal)
      if (former.save.mark !== expected || !(await slot.swap(null, save, signal))) return false
      await labelAsMoved(id, former, signal)
      return true
    },
  }
}

/** The new save is stored by now, so a former store that is read-only must not fail the login. */
async function labelAsMoved(id: string, { save, store }: FormerSave, signal: AbortSignal): Promise<void> {
  try {
    await store.write({ state: save.state, mark: MOVED + (save.mark ?? '') }, { replaces: save.mark, signal })
  } catch (error) {
    createRealEnvironment().warn?.(
      `The former save of ${id} could not be labelled as moved (${String(error)}). A server that still loads it may double items.`,
    )
  }
}
