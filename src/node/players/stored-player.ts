import { NotFoundError } from '../../base/model/errors.js'
import { scopeKey } from '../../durable/checkpoints/scope.js'
import { takeOverFactsOf } from '../../items/saves/core/save-envelope.js'
import { isFenced, markOfStored, processTagOf, type SaveMark } from '../../items/saves/core/save-mark.js'
import type { SaveArchive } from '../../items/saves/save-archive.js'
import type { StoredSave } from '../../items/saves/save-options.js'
import type { NodeCore } from '../node-core.js'

/**
 * What a stored save and this server's links say about a player:
 * - 'offline': the save is closed.
 * - 'online': the process that has opened it is running.
 * - 'unreconciled': its session has ended without a last save, as in a crash.
 * - 'unconfirmed': it is open, and this server has no link to the process that opened it.
 */
export type PlayerStatus = 'offline' | 'online' | 'unreconciled' | 'unconfirmed'

export interface StoredPlayer {
  readonly scope: string
  /** As it is stored, with its envelope. */
  readonly state: unknown
  readonly mark: SaveMark | undefined
  readonly status: PlayerStatus
  readonly awaitedServers: string[]
}

/** Reads the store and asks no server, so it cannot disturb a session. @throws NotFoundError, SaveDamagedError */
export async function readPlayer(core: NodeCore, store: SaveArchive, id: string): Promise<StoredPlayer> {
  const scope = scopeKey({ player: id })
  const stored = (await store.of(id).read()) as StoredSave<unknown> | undefined
  if (stored === undefined)
    throw new NotFoundError(
      `the store has no save with the id ${JSON.stringify(id)}; ids are compared exactly`,
    )
  const mark = markOfStored(stored, scope)
  const { state } = stored
  return { scope, state, mark, status: statusOf(core, mark), awaitedServers: serversAwaitedBy(state, scope) }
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
