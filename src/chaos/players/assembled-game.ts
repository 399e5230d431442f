import { CLOSE_STORES_MS } from '../../base/model/timings.js'
import { pause } from '../../base/util/deadline.js'
import type { LentSaves } from '../../desk/lent-saves.js'
import type { MeshNodeOptions } from '../../node/config/config.js'
import { MeshNode } from '../../node/mesh-node.js'
import { folderSaves } from '../../save-stores/folder-saves.js'
import { mariadbSaves } from '../../save-stores/mariadb-saves.js'
import { postgresSaves } from '../../save-stores/postgres-saves.js'
import type { SaveStores } from '../../save-stores/save-stores.js'
import type { SessionOptions } from '../../saves/save-options.js'
import { FOLDERS, TABLES } from '../../server/places/save-place.js'
import type { ChaosGame, GameSettings } from './chaos-game.js'
import { openMariadb, openPostgres } from './database-pools.js'
import { CHUNK, containersOf, HOPPER_STOCK, HopperChunk, type Hoppers } from './hopper-chunk.js'
import { type LoginOptions, logIn, RECOMMENDED } from './log-in.js'
import type { StoreFaults, StorePlace } from './store-faults.js'

/** The default size of a pool, in both drivers. */
const POOL_SIZE = 10

interface OwnStores {
  readonly players: SaveStores
  readonly chunks: SaveStores
  /** Keeps one connection of the game's pool busy for a moment. */
  occupy?(): Promise<unknown>
  close?(): Promise<void>
}

/** Puts a node, a pool, stores and sessions together, as a game without `startServer` does. */
export async function assembleGame(
  options: MeshNodeOptions,
  { callbackTimeoutMs, kits, saves, takesBackups }: GameSettings,
  store: StoreFaults,
): Promise<ChaosGame> {
  const { chunks, close, occupy, players } = await openStores(saves)
  store.disturb(players)
  store.disturb(chunks)
  const node = await MeshNode.start(options)
  const openPlayer = (player: string, more: LoginOptions['tuning'], onLoaded?: LoginOptions['onLoaded']) =>
    logIn(node, player, {
      ...players.of(player),
      kit: kits[player],
      tuning: { ...RECOMMENDED, ...more },
      onLoaded,
    })
  if (takesBackups) {
    const { serveAdmin } = await import('../../admin/serve-admin.js')
    const open: LentSaves['open'] = async (scope, more) =>
      (await ('world' in scope ? openChunk(node, chunks, more) : openPlayer(scope.player, more))).session
    await serveAdmin(node, { saves: { open } })
  }
  return {
    node,
    store,
    logIn: (player, onLoaded) => openPlayer(player, { callbackTimeoutMs }, onLoaded),
    loadChunk: () => openChunk(node, chunks),
    fillPool: () => Promise.allSettled(Array.from({ length: POOL_SIZE }, () => occupy?.())),
    async stop() {
      await node.stop()
      // A pool with a silent connection never ends.
      if (close) await Promise.race([close(), pause(store.scheduler, CLOSE_STORES_MS)])
    },
  }
}

async function openStores({ type, at }: StorePlace): Promise<OwnStores> {
  if (type === 'folder')
    return {
      players: folderSaves(`${at}/${FOLDERS.players}`),
      chunks: folderSaves(`${at}/${FOLDERS.chunks}`),
    }
  if (type === 'postgres') {
    const pool = await openPostgres(at)
    return {
      players: postgresSaves(pool, TABLES.players),
      chunks: postgresSaves(pool, TABLES.chunks),
      occupy: () => pool.query('SELECT pg_sleep(0.1)'),
      close: () => pool.end(),
    }
  }
  const pool = await openMariadb(at)
  return {
    players: mariadbSaves(pool, TABLES.players),
    chunks: mariadbSaves(pool, TABLES.chunks),
    occupy: () => pool.query('SELECT SLEEP(0.1)'),
    close: () => pool.end(),
  }
}

async function openChunk(
  node: MeshNode,
  chunks: SaveStores,
  options: Pick<SessionOptions<Hoppers>, 'ifOffline' | 'signal'> = {},
): Promise<HopperChunk> {
  const state: Hoppers = { input: {}, output: {} }
  const containers = new Map(Object.entries(containersOf(state)))
  const session = await node.saves.open<Hoppers>(
    { world: CHUNK },
    {
      ...chunks.of(CHUNK),
      ...options,
      autosaveMs: 30_000,
      inventory: containers,
      snapshot: () => state,
      apply: (saved) => {
        Object.assign(state.input, saved?.input ?? HOPPER_STOCK)
        Object.assign(state.output, saved?.output)
      },
    },
  )
  return new HopperChunk(node, {
    state,
    session,
    attach: async (name, place) => node.containers.attach(containers.get(name!)!, { ...place, session }),
  })
}
