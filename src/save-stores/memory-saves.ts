import type { JointStore } from '../saves/groups/joint-store.js'
import { type SaveStoresOptions, settingsOf } from './creation.js'
import { memoryShelf } from './earlier/shelf.js'
import type { OwnSlot, SerialisedSave } from './save-slot.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'

const PLACE = 'the memory of a process'

const MEMORY: JointStore<{ readonly saves: Map<string, SerialisedSave>; readonly id: string }> = {
  name: PLACE,
  async swapAll(swaps) {
    const matches = swaps.every(({ address: { id, saves }, expected, mark }) => {
      const found = saves.get(id)?.mark
      return found === expected || found === mark
    })
    if (matches) for (const { address, json, mark } of swaps) address.saves.set(address.id, { json, mark })
    return matches
  },
}

/**
 * Keeps saves in this process, for tests. It waits for no timer and no file, so it works in the virtual time of a `TestMesh`,
 * and it outlives the crashes of that mesh's servers. States pass through JSON, as in the other stores.
 * @throws InvalidArgumentError
 */
export function memorySaves(options: SaveStoresOptions = {}): ArchivingSaveStores {
  const { retention } = settingsOf('memorySaves', options)
  /** One entry for each id that was written and not deleted, for as long as the test keeps the stores. */
  const saves = new Map<string, SerialisedSave>()
  const slotOf = (id: string): OwnSlot => ({
    async read() {
      const save = saves.get(id)
      return save && { state: JSON.parse(save.json), mark: save.mark }
    },
    async readRaw() {
      const save = saves.get(id)
      return save && { bytes: Buffer.from(save.json), mark: save.mark }
    },
    async swap(expected, save) {
      if ((saves.get(id)?.mark ?? null) !== expected) return false
      saves.set(id, save)
      return true
    },
    remove: async (expected) => saves.get(id)?.mark === expected && saves.delete(id),
  })
  function* list() {
    for (const id of [...saves.keys()]) {
      const save = saves.get(id)
      if (save) yield { id, mark: save.mark, state: () => JSON.parse(save.json) }
    }
  }
  const records = { read: async () => ({ place: PLACE }) }
  const jointOf = (id: string) => ({ store: MEMORY, address: { saves, id } })
  return saveStores({ slotOf, jointOf, records, list, shelf: memoryShelf(), retention })
}
