import { ConfigError, InvalidArgumentError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import type { CheckpointScope } from '../durable/checkpoints/scope.js'
import type { ContainerStack } from '../items/containers/container.js'
import type { Amount } from '../items/storage/amounts.js'
import type { SaveSession } from '../saves/session/save-session.js'
import type { SaveArchive } from '../saves/writing/save-archive.js'

/** Items of one kind in a saved state. */
export interface SavedStack extends ContainerStack<Amount> {
  /** The name of their container, if the session's inventory is a map of containers. */
  readonly by?: string | undefined
}

/**
 * What a game lends to the operator's commands and to `node.players`, which cannot reach its saves otherwise.
 * Without it, the node reconciles after a restart only the saves of tables and folders that a login has used since, up
 * to 16 for players and 16 for chunks, and only if that login spread `stores.of(id)` with the id of its scope and no
 * wrapper. The unsaved insertions of any other player stay out of reach until the next login.
 */
export interface LentSaves {
  /**
   * Opens the save of a player or chunk that is offline, on a state that is not part of the running game. Spread `options`
   * into those of `Saves.open()`. The caller closes the session. A backup uses it to reconcile the saves that a crash has
   * left behind, and a player's restore to correct an inventory. Such a session gives way to any login, and rejects with NotFoundError
   * instead of creating a save.
   */
  readonly open?:
    | ((
        scope: CheckpointScope,
        options: { readonly ifOffline: true; readonly signal: AbortSignal },
      ) => Promise<SaveSession>)
    | undefined
  /** The store of the players' saves, in which each has the id of its player. */
  readonly store?: SaveArchive | undefined
  /**
   * Lists the items in a state that `snapshot` has returned, as the session's inventory would. A state that `plainInventory`
   * has saved needs no such function.
   */
  itemsOf?(state: unknown): Iterable<SavedStack>
  /** The latest `SessionOptions.version` whose items `itemsOf` can list, 0 by default. Later saves are refused with SaveTooNewError. */
  readonly version?: number | undefined
  /** The saves of chunks with machines, in which a player's restore looks for the unique items that it would bring back. */
  readonly chunks?: LentChunks | undefined
}

/** The saves of a game's chunks. They are only read. */
export interface LentChunks {
  /** The store of the chunks' saves. */
  readonly store: Pick<SaveArchive, 'readAll'>
  /** Lists the items in all machines of a chunk's saved state. */
  itemsOf(state: unknown): Iterable<SavedStack>
  /** As `LentSaves.version`. */
  readonly version?: number | undefined
}

/** @throws InvalidArgumentError */
export function checkLentSaves(call: string, saves: LentSaves): LentSaves {
  requireKnownOptions(`${call}: saves`, saves, {
    open: true,
    store: true,
    itemsOf: true,
    version: true,
    chunks: true,
  })
  for (const name of ['open', 'itemsOf'] as const)
    if (saves[name] !== undefined && typeof saves[name] !== 'function')
      throw new InvalidArgumentError(`${call}: saves.${name} must be a function`)
  if (saves.store !== undefined && typeof saves.store?.earlier !== 'function')
    throw new InvalidArgumentError(
      `${call}: saves.store must be the store of all players, such as postgresSaves(pool, table)`,
    )
  const { chunks } = saves
  if (![saves.version, chunks?.version].every((version = 0) => Number.isSafeInteger(version) && version >= 0))
    throw new InvalidArgumentError(`${call}: the version of saves must be a whole number from 0 on`)
  if (
    chunks !== undefined &&
    (typeof chunks?.store?.readAll !== 'function' || typeof chunks.itemsOf !== 'function')
  )
    throw new InvalidArgumentError(
      `${call}: saves.chunks needs the store of all chunks, and an itemsOf that lists the items of a chunk's state`,
    )
  return saves
}

/** @throws ConfigError */
export function requireLent<Name extends 'open' | 'store'>(saves: LentSaves, name: Name) {
  const lent = saves[name]
  if (lent) return lent
  throw new ConfigError(
    `this needs saves.${name}, which the game has not lent here; ask a server whose game passes it to serveAdmin (docs/guide/embedding.md). Only Node.js games can, so the saves of a Java or Luanti game are out of reach`,
  )
}
