import type { JointStore } from '../saves/groups/joint-store.js'
import { type SaveStoresOptions, settingsOf } from './creation.js'
import type { EarlierSavesPorts } from './earlier/earlier-saves.js'
import { memoryHistory, type SaveHistory } from './earlier/save-history.js'
import type { OwnSlot, SerialisedSave } from './save-slot.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'

const PLACE = 'the memory of a process'

/** What several servers of a test share. */
export interface MemoryTable {
  /** One entry for each id that was written and not deleted, for as long as the test keeps the stores. */
  readonly saves: Map<string, SerialisedSave>
  readonly history: SaveHistory
}

/** Runs a statement on a table. A `TestMesh` delays it, or lets it fail. */
export type MemoryLink = <Result>(statement: () => Result) => Promise<Result>

const MEMORY: JointStore<Pick<MemoryTable, 'saves'> & { readonly id: string; readonly link: MemoryLink }> = {
  name: PLACE,
  swapAll: (swaps) =>
    swaps[0]!.address.link(() => {
      const matches = swaps.every(({ address: { id, saves }, expected, mark }) => {
        const found = saves.get(id)?.mark
        return found === expected || found === mark
      })
      if (matches) for (const { address, json, mark } of swaps) address.saves.set(address.id, { json, mark })
      return matches
    }),
}

/**
 * Keeps saves in this process, for tests. It waits for no timer and no file, so it works in the virtual time of a `TestMesh`,
 * and it outlives the crashes of that mesh's servers. States pass through JSON, as in the other stores.
 * @throws InvalidArgumentError
 */
export function memorySaves(options: SaveStoresOptions = {}): ArchivingSaveStores {
  return linkedSaves(memoryTable(), async (statement) => statement(), options)
}

export function memoryTable(saves: MemoryTable['saves'] = new Map()): MemoryTable {
  return { saves, history: memoryHistory() }
}

/** One server's view of a table in memory. @throws InvalidArgumentError */
export function linkedSaves(
  { saves, history }: MemoryTable,
  link: MemoryLink,
  options: SaveStoresOptions,
  timeOfCopies?: EarlierSavesPorts,
): ArchivingSaveStores {
  const { retention } = settingsOf('memorySaves', options)
  const slotOf = (id: string): OwnSlot => ({
    read: () =>
      link(() => {
        const save = saves.get(id)
        return save && { state: JSON.parse(save.json), mark: save.mark }
      }),
    readRaw: () =>
      link(() => {
        const save = saves.get(id)
        return save && { bytes: Buffer.from(save.json), mark: save.mark }
      }),
    swap: (expected, save) =>
      link(() => {
        if ((saves.get(id)?.mark ?? null) !== expected) return false
        saves.set(id, save)
        return true
      }),
    remove: (expected) => link(() => saves.get(id)?.mark === expected && saves.delete(id)),
  })
  function* list() {
    for (const id of [...saves.keys()]) {
      const save = saves.get(id)
      if (save) yield { id, mark: save.mark, state: () => JSON.parse(save.json) }
    }
  }
  const records = { read: async () => ({ place: PLACE }) }
  const jointOf = (id: string) => ({ store: MEMORY, address: { saves, id, link } })
  return saveStores({ slotOf, jointOf, records, list, history, retention, timeOfCopies })
}
