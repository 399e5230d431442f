import type { HashedFile } from '../../platform/tree-digest.js'
import type { CommandContext } from '../../terminal/context.js'
import type { SaveContents } from './save-contents.js'

/** The folder of a backup that holds the game's saves. */
export const SAVES_FOLDER = 'saves'
export const POSTGRES_FILE = 'postgres.dump'
/** A dump of MySQL has this name too. */
export const MARIADB_FILE = 'mariadb.sql'

/** All or nothing is restored, and all belongs to the role that restores it. */
export const PG_RESTORE_FLAGS = ['--single-transaction', '--no-owner', '--no-privileges']

/** Matches the column in which a table of saves has its marks. The Java client calls it `stamp`. */
export const MARK_COLUMN = '(^|_)(mark|stamp)$'

/** Where a backup has the dump of one of its places. Several places get the subfolders 1, 2 and so on. */
export function folderOfPlace(index: number, places: number): string {
  return places === 1 ? SAVES_FOLDER : `${SAVES_FOLDER}/${index + 1}`
}

export interface DumpPlace {
  readonly context: CommandContext
  /** The directory of the dump, which is empty when a backup begins. */
  readonly directory: string
  /** Ends the programs that work on the dump. */
  readonly signal: AbortSignal
}

export interface Findings {
  /** What makes the backup inconsistent, each with its remedy. Each continues the words "was copied with". */
  readonly faults: readonly string[]
  /** What the dump may lack, although the backup can be consistent. */
  readonly unchecked: readonly string[]
}

export interface DumpReport extends Findings {
  /** Undefined for an owner's command, whose files mean nothing to us. */
  readonly contents?: SaveContents
  /** The tokens that its stores had at the moment of the dump. */
  readonly tokens?: readonly string[]
  /** The first program of an owner's command that has failed without failing the command. */
  readonly failedProgram?: string | undefined
  /** Tells MariaDB from MySQL. */
  readonly dialect?: string
  /** The schemas in which PostgreSQL looks for the games' tables. */
  readonly searchPath?: string[]
  /**
   * Whether the place at which a server has found one of the dumped stores is certainly another. A copy that was made by hand
   * has the identity of its original. `name` is the store's in `contents`.
   */
  readonly isElsewhere?: (place: string, name: string) => boolean
}

/** One way of copying the game's saves. Moves are held only during `fix`. */
export interface SaveDump {
  readonly kind: 'postgres' | 'mariadb' | 'folder' | 'command'
  /** The URL or the absolute path. It is empty for a command, whose text may hold a password. */
  readonly from: string
  /** Does all that can be done before the hold, so that a wrong password holds nobody. */
  prepare(): Promise<void>
  /** Resolves when no later write can get into the dump. */
  fix(): Promise<void>
  /** Resolves when the dump is complete. */
  finish(): Promise<void>
  /** Gets the files of the finished dump. */
  report(files: readonly HashedFile[]): Promise<DumpReport>
}

export interface LoadOptions {
  readonly isRehearsal: boolean
  /** What the manifest says of the place. A backup of 0.6.0 says nothing. */
  readonly recorded: { readonly from: string; readonly search_path?: readonly string[] } | undefined
}

/** One way of bringing a dump back into an empty place. */
export interface SaveLoad {
  readonly kind: Exclude<SaveDump['kind'], 'command'>
  /** The URL or the absolute path. */
  readonly to: string
  /** Changes nothing. @throws RefusedError unless the place is empty, and the programs suit it */
  check(): Promise<void>
  load(): Promise<void>
  /** Reads what has arrived. */
  read(): Promise<SaveContents>
  /** `name` is one that `read` has returned. */
  setIdentity(name: string, identity: string): Promise<void>
  /** After a failed restore, makes the place empty again if it can. Returns whether it is empty. */
  undo(): Promise<boolean>
}

export function notEmptyMessage(to: string, example: string): string {
  return `${to} is not empty, as it holds ${example}. A restore never overwrites saves: give --saves a new database or folder`
}
