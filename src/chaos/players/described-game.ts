import type { MeshNodeOptions } from '../../node/config/config.js'
import type { ArchivingSaveStores } from '../../save-stores/save-stores.js'
import type { GameServer } from '../../server/game-server.js'
import { DEFAULT_CONNECTIONS } from '../../server/places/save-place.js'
import { startServer } from '../../server/start-server.js'
import type { ChaosGame, GameSettings } from './chaos-game.js'
import { CHUNK, containersOf, HOPPER_STOCK, HopperChunk, type Hoppers } from './hopper-chunk.js'
import { accepting, containerOf, type LoggedIn, type LoginOptions, type PlayerState } from './log-in.js'
import type { StoreFaults } from './store-faults.js'

/** Starts a server as the manual teaches. */
export async function startDescribedGame(
  options: MeshNodeOptions,
  { callbackTimeoutMs, kits, saves, takesBackups = false }: GameSettings,
  store: StoreFaults,
): Promise<ChaosGame> {
  const server = await startServer<PlayerState, Hoppers>({
    // A run has only two keepers, and its Raft group has to survive the loss of one.
    role: 'voter',
    ...options,
    saves: saves.at,
    player: {
      create: (name) => ({ items: { ...kits[name] } }),
      inventory: ({ items }) => containerOf(items),
      session: { callbackTimeoutMs },
    },
    chunk: { create: () => ({ input: HOPPER_STOCK, output: {} }), inventories: containersOf },
    control: takesBackups,
    // The harness configures and ends the process, even that of a retired server.
    variables: {},
    stopOnSignal: false,
    exit: () => undefined,
  })
  const { node, players } = server
  store.disturb(players)
  store.disturb(server.saves.chunks!.store as ArchivingSaveStores)
  const listFirst = () => players.list()[Symbol.asyncIterator]().next()
  return {
    node,
    store,
    logIn: (player, onLoaded) => logInTo(server, player, onLoaded),
    loadChunk: async () => new HopperChunk(node, await server.loadChunk(CHUNK)),
    fillPool: () => Promise.allSettled(Array.from({ length: DEFAULT_CONNECTIONS }, listFirst)),
    // A script restarts what it has stopped, and `server.stop()` would have a disposable server depart.
    stop: () => (options.disposable ? node.stop() : server.stop()),
  }
}

async function logInTo(
  server: GameServer<PlayerState, Hoppers>,
  player: string,
  onLoaded: LoginOptions['onLoaded'],
): Promise<LoggedIn> {
  const loggedIn = await accepting((accept) => server.logIn(player, { accept }))
  const { session, state } = loggedIn
  try {
    await onLoaded?.(state)
    await session.save()
    return loggedIn
  } catch (error) {
    // Nobody else will log this player out. The caller learns of the store's failure from the first error.
    session.close().catch(() => undefined)
    throw error
  }
}
