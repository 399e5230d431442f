import type { CommandContext } from '../../../terminal/context.js'

/** The folder of a backup that holds the game's saves. */
export const SAVES_FOLDER = 'saves'
export const POSTGRES_FILE = 'postgres.dump'
export const MARIADB_FILE = 'mariadb.sql'

/** Matches the column in which a table of saves has its marks. The Java client calls it `stamp`. */
export const MARK_COLUMN = '(^|_)(mark|stamp)$'

export interface DumpPlace {
  readonly context: CommandContext
  /** An empty directory for the dump. */
  readonly directory: string
  /** Ends the programs of the dump. */
  readonly signal: AbortSignal
}

/** One way of copying the game's saves. Moves are held only during `fix`. */
export interface SaveDump {
  readonly kind: 'postgres' | 'mariadb' | 'folder' | 'command'
  /** Does all that can be done before the hold, so that a wrong password holds nobody. `isEmpty` says that the place has no save. */
  prepare(): Promise<{ readonly isEmpty: boolean }>
  /** Resolves when no later write can get into the dump. */
  fix(): Promise<void>
  /** Resolves when the dump is complete. */
  finish(): Promise<void>
}
