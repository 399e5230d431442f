import { NotFoundError, SaveDamagedError } from '../base/model/errors.js'
import { parseMark } from '../durable/checkpoints/mark.js'
import { scopeKey } from '../durable/checkpoints/scope.js'
import { requireReadable, takeOverFactsOf, unwrapState } from '../saves/core/save-envelope.js'
import { isFenced, MOVED, markOfStored, processTagOf, type SaveMark } from '../saves/core/save-mark.js'
import type { StoredSave } from '../saves/save-options.js'
import type { DeskHost } from './desk-host.js'
import { type LentSaves, requireLent } from './lent-saves.js'
import { SaveReader } from './save-reader.js'

/**
 * What a stored save and this server's links say about a player:
 * - 'offline': the save is closed.
 * - 'online': the process that has opened it is running.
 * - 'unreconciled': its session has ended without a last save, as in a crash.
 * - 'unconfirmed': it is open, and this server has no link to the process that opened it.
 * - 'damaged': it cannot be read.
 */
export type PlayerStatus = 'offline' | 'online' | 'unreconciled' | 'unconfirmed' | 'damaged'

export interface StoredPlayer {
  readonly scope: string
  /** As it is stored, with its envelope. */
  readonly state: unknown
  readonly mark: SaveMark | undefined
  readonly status: PlayerStatus
  readonly awaitedServers: string[]
  /** Set if the save is damaged. It then has neither a state nor a mark here. */
  readonly damage?: SaveDamagedError
}

/**
 * Reads the store and asks no server, so it cannot disturb a session.
 * @throws NotFoundError, SaveTooNewError; SaveDamagedError for an intact save that belongs elsewhere
 */
export async function readPlayer(host: DeskHost, saves: LentSaves, id: string): Promise<StoredPlayer> {
  const store = requireLent(saves, 'store')
  const scope = scopeKey({ player: id })
  let stored: StoredSave<unknown> | undefined
  try {
    stored = (await store.of(id).read()) as StoredSave<unknown> | undefined
    if (stored === undefined) throw noSaveError(id)
    const mark = markOfStored(stored, scope)
    const { state } = stored
    unwrapState(state, scope)
    // A later build's save must not pass for a damaged one, which a player's restore would replace.
    requireReadable(state, scope, saves)
    requireItems(new SaveReader(host.saves.itemParts, saves), state, scope)
    return {
      scope,
      state,
      mark,
      status: statusOf(host, mark),
      awaitedServers: serversAwaitedBy(state, scope),
    }
  } catch (error) {
    if (!(error instanceof SaveDamagedError) || belongsElsewhere(stored?.mark)) throw error
    return { scope, state: undefined, mark: undefined, status: 'damaged', awaitedServers: [], damage: error }
  }
}

/** The save is intact, but the game cannot list its items. The fault may as well be in `itemsOf`, which the earlier saves show. */
export class UnlistedItemsError extends SaveDamagedError {}

function requireItems(reader: SaveReader, state: unknown, scope: string): void {
  try {
    reader.read(state, scope)
  } catch (cause) {
    throw new UnlistedItemsError(scope, `its items cannot be listed (${String(cause)})`, { cause })
  }
}

export function noSaveError(id: string, options?: ErrorOptions): NotFoundError {
  return new NotFoundError(
    `the store has no save with the id ${JSON.stringify(id)}; ids are compared exactly. If the save was lost, its earlier ones can be restored after the player's next login`,
    options,
  )
}

/** Whether a save has moved to another store, or is one that the game reconciles by hand. */
function belongsElsewhere(mark: unknown): boolean {
  return String(mark).startsWith(MOVED) || parseMark(mark) !== undefined
}

export function serversAwaitedBy(state: unknown, scope: string): string[] {
  return takeOverFactsOf(state, scope).carried.map(({ owner }) => owner)
}

function statusOf({ config, links, saves, view }: DeskHost, mark: SaveMark | undefined): PlayerStatus {
  if (!mark || mark.isClean) return 'offline'
  if (isFenced(mark) || view.hasDeparted(mark.owner)) return 'unreconciled'
  if (mark.kind !== 'embedded') return 'unconfirmed'
  if (mark.owner === config.serverId)
    return saves.hasSession(mark.checkpoint.scope) ? 'online' : 'unreconciled'
  const tag = processTagOf(mark)
  if (links.processes.hasEnded(mark.owner, tag)) return 'unreconciled'
  return links.processes.isLinked(mark.owner, tag) ? 'online' : 'unconfirmed'
}
