import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { OwnSlot } from '../../../src/save-stores/save-slot.js'
import { claimOf } from '../../../src/save-stores/save-stores.js'
import type { StoredSave } from '../../../src/saves/save-options.js'
import { storeOfSlot } from './database.js'

/** A player of a staged login, who moves nothing, and whose database has no faults. */
export class Guest {
  /** How many claims have reached the database. */
  claims = 0

  constructor(
    private readonly name: string,
    private readonly identity: string,
    private row?: StoredSave<unknown>,
  ) {}

  /** Logs in and out. @throws as `Saves.open` */
  async visit(node: MeshNode): Promise<void> {
    const store = storeOfSlot(coreOf(node).environment, this.identity, this.name, this.slot())
    const session = await node.saves.open(
      { player: this.name },
      {
        ...store,
        claim: claimOf(store),
        acceptUpToVersion: 1,
        inventory: new Map(),
        snapshot: () => ({}),
        apply: () => {},
      },
    )
    await session.close()
  }

  private slot(): Pick<OwnSlot, 'claim' | 'read' | 'swap'> {
    const swap = (expected: string | null, save: StoredSave<unknown>) => {
      const matches = (this.row?.mark ?? null) === expected
      if (matches) this.row = save
      return matches
    }
    return {
      read: async () => structuredClone(this.row),
      swap: async (expected, { json, mark }) => swap(expected, { state: JSON.parse(json), mark }),
      claim: async ({ expected, mark, store }) => {
        this.claims += 1
        const state = this.row?.state
        const isSwapped = store.identity === this.identity && swap(expected, { state, mark })
        return isSwapped ? JSON.stringify(state) : undefined
      },
    }
  }
}
