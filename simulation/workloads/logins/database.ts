import type { Environment } from '../../../src/base/ports/environment.js'
import type { OwnSlot } from '../../../src/save-stores/save-slot.js'
import { type SwappingStore, saveStores } from '../../../src/save-stores/save-stores.js'

const PLACE = 'the simulated database'

/** The identity of the database in which the mesh keeps its saves. */
export const IDENTITY = '00000000-0000-4000-8000-000000000130'

/** Puts one save under the code that all stores of the package share. */
export function storeOfSlot(
  environment: Environment,
  identity: string,
  id: string,
  slot: Pick<OwnSlot, 'claim' | 'read' | 'swap'>,
): SwappingStore {
  const unused = (): never => {
    throw new Error('the workload makes no such call')
  }
  return saveStores({
    environment,
    slotOf: () => ({ ...slot, readRaw: unused, remove: unused }),
    jointOf: () => ({ store: { name: PLACE, swapAll: unused }, address: undefined }),
    records: {
      read: async (name, initial) => ({ place: PLACE, text: name === 'identity' ? identity : initial }),
    },
    list: unused,
    history: undefined,
    retention: undefined,
  }).of(id)
}
