import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import type { SaveStoresOptions } from '../../save-stores/creation.js'
import type { ArchivingSaveStores } from '../../save-stores/save-stores.js'
import type { GameStores } from '../game-server.js'

/** A database or folder, in which players and chunks get a store each. */
export interface SavePlace {
  readonly defaultNames: { readonly players: string; readonly chunks: string }
  open(name: string, options: SaveStoresOptions): ArchivingSaveStores
  readonly close?: () => Promise<void>
  readonly ping?: GameStores['ping']
}

export interface PlaceOptions {
  readonly environment: Pick<Environment, 'disk' | 'scheduler'>
  readonly logger: Logger
  /** The most connections to a database, if the operator has set that. */
  readonly connections?: number | undefined
}

/** With this many connections each, twenty servers fit into the hundred that PostgreSQL allows by default. */
export const DEFAULT_CONNECTIONS = 4
/** A new connection costs several round trips, so one is kept through a lull. */
export const IDLE_CONNECTION_MS = 60_000

export const TABLES = { players: 'player_saves', chunks: 'chunk_saves' } as const
export const FOLDERS = { players: 'players', chunks: 'chunks' } as const
