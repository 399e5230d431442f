import { SaveOwnerRetiredError, SaveUnverifiableError, SiloMeshError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { Container } from '../../items/containers/container.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { SaveStore, SessionOptions } from '../../saves/save-options.js'
import type { SaveSession } from '../../saves/session/save-session.js'
import { addItems, type Items, type SavePoint } from '../core/history/plays.js'

/** The options that the manual recommends for players. */
export const RECOMMENDED = {
  takeOverAfterMs: 2_000,
  takeOverSilentAfterMs: 60_000,
} as const

/** What the game saves of a player. */
export interface PlayerState {
  readonly items: Items
  point?: SavePoint
}

export interface LoginOptions extends SaveStore<PlayerState> {
  readonly kit: Items | undefined
  readonly tuning: Partial<
    Pick<SessionOptions<PlayerState>, keyof typeof RECOMMENDED | 'callbackTimeoutMs' | 'ifOffline' | 'signal'>
  >
  /** Receives the loaded state before the player acts. */
  readonly onLoaded?: ((state: PlayerState) => Promise<void>) | undefined
}

export interface LoggedIn {
  readonly state: PlayerState
  readonly session: SaveSession
  /** Whether the save could not be reconciled, and was loaded as it is. */
  readonly isAccepted: boolean
}

/** Logs a player in by hand. */
export function logIn(node: MeshNode, player: string, options: LoginOptions): Promise<LoggedIn> {
  const { kit, onLoaded, tuning, ...store } = options
  return accepting(async (accept) => {
    const state: PlayerState = { items: {} }
    const { items } = state
    const session = await node.saves.open<PlayerState>(
      { player },
      {
        ...store,
        ...tuning,
        autosaveMs: 5_000,
        inventory: containerOf(items),
        snapshot: () => state,
        apply: (saved) => {
          Object.assign(items, saved?.items ?? kit)
          if (saved?.point) state.point = saved.point
          return onLoaded?.(state)
        },
        accept,
      },
    )
    return { state, session }
  })
}

/** Opens a save, and accepts one that no server can reconcile, as an operator would. */
export async function accepting(
  open: (accept?: string) => Promise<Omit<LoggedIn, 'isAccepted'>>,
): Promise<LoggedIn> {
  try {
    return { ...(await open()), isAccepted: false }
  } catch (error) {
    if (!(error instanceof SaveOwnerRetiredError || error instanceof SaveUnverifiableError)) throw error
    return { ...(await open(error.mark)), isAccepted: true }
  }
}

export function containerOf(items: Items): Container {
  const move = ({ text }: PreparedItem, amount: number) => {
    addItems(items, text, amount)
    return Math.abs(amount)
  }
  return {
    contents: () => Object.entries(items).map(([item, amount]) => ({ item, amount })),
    insert: move,
    extract: (item, most) => move(item, -Math.min(most, items[item.text] ?? 0)),
  }
}

/** Tells a refusal, which is a result, from a defect of the library or of the players, which ends the run. */
export function isRefusal(error: unknown): error is SiloMeshError {
  return error instanceof SiloMeshError && !['INVALID_ARGUMENT', 'INVARIANT_VIOLATED'].includes(error.code)
}
