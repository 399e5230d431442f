import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { OwnSlot } from '../../../src/save-stores/save-slot.js'
import { claimOf } from '../../../src/save-stores/save-stores.js'
import type { StoredSave } from '../../../src/saves/save-options.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import { pauseOf } from '../attempt.js'
import { storeOfSlot } from './database.js'

interface LoginOptions {
  /** How long each statement takes. */
  readonly databaseMs?: number
  /** Whether the login may load the save again, as one of `startServer` does. */
  readonly isDescribed?: boolean
  readonly timeoutMs?: number
}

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
    const session = await this.logIn(node)
    await session.close()
  }

  /** @throws as `Saves.open` */
  logIn(node: MeshNode, { databaseMs, isDescribed, timeoutMs }: LoginOptions = {}): Promise<SaveSession> {
    const travel = async () => (databaseMs === undefined ? undefined : pauseOf(node, databaseMs))
    const store = storeOfSlot(coreOf(node).environment, this.identity, this.name, this.slot(travel))
    return node.saves.open(
      { player: this.name },
      {
        ...store,
        claim: claimOf(store),
        isDescribed,
        timeoutMs,
        acceptUpToVersion: 1,
        inventory: new Map(),
        snapshot: () => ({}),
        apply: () => {},
      },
    )
  }

  private slot(travel: () => Promise<unknown>): Pick<OwnSlot, 'claim' | 'read' | 'swap'> {
    const swap = (expected: string | null, save: StoredSave<unknown>) => {
      const matches = (this.row?.mark ?? null) === expected
      if (matches) this.row = save
      return matches
    }
    return {
      read: () => travel().then(() => structuredClone(this.row)),
      swap: (expected, { json, mark }) =>
        travel().then(() => swap(expected, { state: JSON.parse(json), mark })),
      claim: async ({ expected, mark, store }) => {
        await travel()
        this.claims += 1
        const state = this.row?.state
        const isSwapped = store.identity === this.identity && swap(expected, { state, mark })
        return isSwapped ? JSON.stringify(state) : undefined
      },
    }
  }
}
