import type { SaveSlot, SerialisedSave } from './save-slot.js'
import { type ManagedSaveStores, saveStores } from './save-stores.js'

/**
 * Keeps saves in this process, for tests. It uses no timer and no file, so it works in the virtual time of a `TestMesh`,
 * and it outlives the crashes of that mesh's servers. States pass through JSON, as in the other stores.
 */
export function memorySaves(): ManagedSaveStores {
  /** One entry for each id that was written and not deleted, for as long as the test keeps the stores. */
  const saves = new Map<string, SerialisedSave>()
  const slotOf = (id: string): SaveSlot => ({
    async read() {
      const save = saves.get(id)
      return save && { state: JSON.parse(save.json), mark: save.mark }
    },
    async swap(expected, save) {
      if ((saves.get(id)?.mark ?? null) !== expected) return false
      saves.set(id, save)
      return true
    },
    remove: async (expected) => saves.get(id)?.mark === expected && saves.delete(id),
  })
  return saveStores({ slotOf, list: () => [...saves].map(([id, { mark }]) => ({ id, mark })) })
}
