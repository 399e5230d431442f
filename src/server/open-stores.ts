import { withDrivers } from '../backends/load-drivers.js'
import { ConfigError } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import type { SaveStoresOptions } from '../game-files/stores/creation.js'
import { folderSaves } from '../game-files/stores/folder-saves.js'
import { mariadbSaves } from '../game-files/stores/mariadb-saves.js'
import { postgresSaves } from '../game-files/stores/postgres-saves.js'
import type { ArchivingSaveStores } from '../game-files/stores/save-stores.js'
import type { GameOptions, GameStores } from './game-server.js'
import { isDatabase } from './settings.js'

/** A database or folder, in which players and chunks get a store each. */
export interface SavePlace {
  readonly defaultNames: { readonly players: string; readonly chunks: string }
  open(name: string, options: SaveStoresOptions): ArchivingSaveStores
  readonly close?: () => Promise<void>
  readonly probe?: GameStores['probe']
}

const TABLES = { players: 'player_saves', chunks: 'chunk_saves' } as const
export const FOLDERS = { players: 'players', chunks: 'chunks' } as const

/** @throws ConfigError, InvalidArgumentError */
export function storesIn(
  { close, defaultNames, open, probe }: SavePlace,
  game: GameOptions<unknown, unknown>,
): GameStores {
  const { chunk, keepEarlier = {}, player } = game
  const [players, chunks] = [
    player.store ?? defaultNames.players,
    chunk && (chunk.store ?? defaultNames.chunks),
  ]
  if (players === chunks)
    throw new ConfigError('players and chunks need a store each, or their ids could meet')
  return {
    players: typeof players === 'string' ? open(players, keepEarlier ? { keepEarlier } : {}) : players,
    chunks: typeof chunks === 'string' ? open(chunks, {}) : chunks,
    ...(close && { close }),
    ...(probe && [players, chunks].some((store) => typeof store === 'string') && { probe }),
  }
}

/** Makes no connection yet, so that a server also starts while its database is away. @throws ConfigError */
export async function openPlace(saves: string, logger: Logger): Promise<SavePlace> {
  if (!isDatabase(saves)) {
    // No message repeats the text, which may hold a password.
    if (/\b(password|pwd|dbname|host)\s*=/i.test(saves))
      throw new ConfigError('saves: write the database as a URL, such as postgres://game@db.internal/game')
    return { defaultNames: FOLDERS, open: (name, options) => folderSaves(`${saves}/${name}`, options) }
  }
  if (/^postgres(ql)?:/i.test(saves)) {
    const { default: pg } = await withDrivers(
      ['pg'],
      () => import('pg'),
      'saves in PostgreSQL need its driver: npm install pg',
    )
    const pool = new pg.Pool({ connectionString: saves })
    // Without a listener, an idle connection that drops would end the process. The error holds the whole client, with its keys.
    pool.on('error', ({ message }) =>
      logger.warn({ cause: message }, 'an idle connection to the database of saves was lost'),
    )
    return {
      defaultNames: TABLES,
      open: (name, options) => postgresSaves(pool, name, options),
      probe: () => pool.query('SELECT 1'),
      close: () => pool.end(),
    }
  }
  if (!/^(mariadb|mysql):/i.test(saves))
    throw new ConfigError('saves: a folder, or a URL that begins with postgres:// or mariadb://, expected')
  const missing = 'saves in MariaDB or MySQL need their driver: npm install mysql2'
  const pool = (await withDrivers(['mysql2'], () => import('mysql2/promise'), missing)).createPool(saves)
  return {
    defaultNames: TABLES,
    open: (name, options) => mariadbSaves(pool, name, options),
    probe: () => pool.query('SELECT 1'),
    close: () => pool.end(),
  }
}
