import { SaveOwnerRetiredError, SaveUnverifiableError, SiloMeshError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { Container } from '../../items/containers/container.js'
import type { MeshNodeOptions } from '../../node/config/config.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { SaveStore, SessionOptions } from '../../saves/save-options.js'
import type { SaveSession } from '../../saves/save-session.js'
import type { GameServer } from '../../server/game-server.js'
import { startServer } from '../../server/start-server.js'
import { addItems, type Items, type SavePoint } from '../core/history/plays.js'

/** The options that the manual recommends for players. */
export const RECOMMENDED = {
  takeOverAfterMs: 2_000,
  takeOverSilentAfterMs: 60_000,
  refuseOutdated: true,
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
  /** Receives the loaded state before the session saves it for the first time. */
  readonly onLoaded?: (state: PlayerState) => Promise<void>
}

export interface LoggedIn {
  readonly state: PlayerState
  readonly session: SaveSession
  /** Whether the save could not be reconciled, and was loaded as it is. */
  readonly isAccepted: boolean
}

/** Logs a player in by hand, and accepts a save that no server can reconcile, as an operator would. */
export async function logIn(
  node: MeshNode,
  player: string,
  options: LoginOptions,
  accept?: string,
): Promise<LoggedIn> {
  const { kit, onLoaded, tuning, ...store } = options
  const state: PlayerState = { items: {} }
  const { items } = state
  try {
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
    return { state, session, isAccepted: accept !== undefined }
  } catch (error) {
    const canAccept = error instanceof SaveOwnerRetiredError || error instanceof SaveUnverifiableError
    if (accept !== undefined || !canAccept) throw error
    return logIn(node, player, options, error.mark)
  }
}

/** Starts a server as the README teaches. The harness talks to it, and stops it, over its own channel. */
export function startGame(
  options: MeshNodeOptions,
  saves: string,
  kits: Readonly<Record<string, Items>>,
): Promise<GameServer<PlayerState>> {
  return startServer<PlayerState>({
    defaults: '0.9',
    role: 'voter',
    ...options,
    saves,
    player: {
      create: (name) => ({ items: { ...kits[name] } }),
      inventory: ({ items }) => containerOf(items),
    },
    control: false,
    stopOnSignal: false,
    variables: {},
  })
}

/** The player acts only once a save has what `onLoaded` has added to the state. */
export async function logInTo(
  game: GameServer<PlayerState>,
  player: string,
  onLoaded: NonNullable<LoginOptions['onLoaded']>,
): Promise<LoggedIn> {
  const { session, state } = await game.logIn(player)
  await onLoaded(state)
  await session.save()
  return { state, session, isAccepted: false }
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
