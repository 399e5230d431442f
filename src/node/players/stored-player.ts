import { NotFoundError, SaveDamagedError } from '../../base/model/errors.js'
import { parseMark } from '../../durable/checkpoints/mark.js'
import { scopeKey } from '../../durable/checkpoints/scope.js'
import { takeOverFactsOf, unwrapState } from '../../items/saves/core/save-envelope.js'
import {
  isFenced,
  MOVED,
  markOfStored,
  processTagOf,
  type SaveMark,
} from '../../items/saves/core/save-mark.js'
import type { SaveArchive } from '../../items/saves/save-archive.js'
import type { StoredSave } from '../../items/saves/save-options.js'
import type { NodeCore } from '../node-core.js'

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
 * @throws NotFoundError; SaveDamagedError for an intact save that belongs elsewhere
 */
export async function readPlayer(core: NodeCore, store: SaveArchive, id: string): Promise<StoredPlayer> {
  const scope = scopeKey({ player: id })
  let stored: StoredSave<unknown> | undefined
  try {
    stored = (await store.of(id).read()) as StoredSave<unknown> | undefined
    if (stored === undefined)
      throw new NotFoundError(
        `the store has no save with the id ${JSON.stringify(id)}; ids are compared exactly`,
      )
    const mark = markOfStored(stored, scope)
    const { state } = stored
    unwrapState(state, scope)
    return {
      scope,
      state,
      mark,
      status: statusOf(core, mark),
      awaitedServers: serversAwaitedBy(state, scope),
    }
  } catch (error) {
    if (!(error instanceof SaveDamagedError) || belongsElsewhere(stored?.mark)) throw error
    return { scope, state: undefined, mark: undefined, status: 'damaged', awaitedServers: [], damage: error }
  }
}

/** Whether a save has moved to another store, or is one that the game reconciles by hand. */
function belongsElsewhere(mark: unknown): boolean {
  return String(mark).startsWith(MOVED) || parseMark(mark) !== undefined
}

export function serversAwaitedBy(state: unknown, scope: string): string[] {
  return takeOverFactsOf(state, scope).carried.map(({ owner }) => owner)
}

function statusOf({ config, links, saves, view }: NodeCore, mark: SaveMark | undefined): PlayerStatus {
  if (!mark || mark.isClean) return 'offline'
  if (isFenced(mark) || view.hasDeparted(mark.owner)) return 'unreconciled'
  if (mark.kind !== 'embedded') return 'unconfirmed'
  if (mark.owner === config.serverId)
    return saves.hasSession(mark.checkpoint.scope) ? 'online' : 'unreconciled'
  const tag = processTagOf(mark)
  if (links.processes.hasEnded(mark.owner, tag)) return 'unreconciled'
  return links.processes.isLinked(mark.owner, tag) ? 'online' : 'unconfirmed'
}
