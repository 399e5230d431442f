import { jsonSafe } from '../util/json-safe.js'

/** A server that has the rights to some items which cannot be taken here. */
export interface ItemHolder {
  /** The name of the server, which may be this one. */
  readonly serverId: string
  /** How many of the items it has. */
  readonly amount: bigint
  /**
   * - 'away': it is stopped, has crashed, is cut off, or has said that it cannot write to its disk.
   * - 'slow': it seems to be reachable, but has not lent the rights in time.
   * - 'starting': it is this server, which has yet to catch up with its peers.
   * - 'stranded': the rights date from before a restore, a lost disk or a copy of its directory.
   */
  readonly state: 'away' | 'slow' | 'starting' | 'stranded'
}

/** Items that are in a storage, but that this server cannot take for now. They are not lost. */
export interface LockedItems {
  /** How many there are in all. */
  readonly amount: bigint
  /** The five servers that have the most of them, largest first. */
  readonly holders: readonly ItemHolder[]
  /** How many of them are insertions whose saves are not stored yet, or deposits whose operation id is still being checked, if any are. `holders` leaves them out. */
  readonly unsaved?: bigint
  /** The same in English, such as "40 are with server mine, which is away". */
  readonly message: string
}

/**
 * Why a take, or a session's insertion, moved fewer items than it was asked for.
 * Its message counts money in the smallest unit. A session's take with a limit of `Infinity` always has one, and a
 * call that repeats an operation id has none.
 */
export interface Shortfall {
  /**
   * - 'storage-lacks': the storage has no more, as far as this server has seen.
   * - 'inventory-full': the inventory has no space for more, or with `unaccepted` it takes no such item.
   * - 'rights-unreachable': the storage has more, and `locked` says where their rights are, or that they are not saved yet. Or this server is still
   *   `loading`, and cannot tell yet.
   * - 'session-ended': the session ended while the call waited.
   * - 'move-limit': one move of a session carries at most 2^53 - 1 units. An `insert` says so too.
   * - 'storage-full': the storage's capacity has cut a session's `insert`.
   */
  readonly reason:
    | 'storage-lacks'
    | 'inventory-full'
    | 'storage-full'
    | 'rights-unreachable'
    | 'session-ended'
    | 'move-limit'
  /** The reason in English, for a player. Programs should use the other fields. */
  readonly message: string
  /** With 'rights-unreachable', the items that stay in the storage. */
  readonly locked?: LockedItems
  /** Set if this server has yet to load the mesh's storages. The same call may succeed once it is ready. */
  readonly loading?: true
  /** Set if the inventory does not accept the item at all, as when the game has removed it. Making space would not help. */
  readonly unaccepted?: true
  /** Set with 'storage-lacks' if a machine has had its share of a scarce item, and the rest is for others. */
  readonly rationed?: true
}

/** Ends the message of an error that a loading server gives in place of items. */
export const LOADING_REMEDY = 'This server is still loading the storages; try again when it is ready'

/** It has no reason of its own, because released clients refuse one that they do not know. */
function loadingShortfall(message: string): Shortfall {
  const locked = Object.freeze(jsonSafe({ amount: 0n, holders: [], message }))
  return Object.freeze({ reason: 'rights-unreachable', message, locked, loading: true })
}

export const STILL_LOADING = loadingShortfall('this server is still loading the storages')
export const NOT_LOADED = loadingShortfall(
  'this server has not loaded the storages, because it has yet to reach another server that has them',
)

export const STORAGE_LACKS: Shortfall = Object.freeze({
  reason: 'storage-lacks',
  message: 'the storage has no more',
})

export const RATIONED: Shortfall = Object.freeze({
  reason: 'storage-lacks',
  message: 'the rest is for players and other machines',
  rationed: true,
})

export const INVENTORY_FULL: Shortfall = Object.freeze({
  reason: 'inventory-full',
  message: 'the inventory has no space for more',
})

export const NOT_ACCEPTED: Shortfall = Object.freeze({
  reason: 'inventory-full',
  message: 'the inventory does not accept this item',
  unaccepted: true,
})

export const STORAGE_FULL: Shortfall = Object.freeze({
  reason: 'storage-full',
  message: 'the storage has no space for more',
})

export const MOVE_LIMIT: Shortfall = Object.freeze({
  reason: 'move-limit',
  message: 'one move carries no more; repeat it for the rest',
})

export const SESSION_ENDED: Shortfall = Object.freeze({
  reason: 'session-ended',
  message: 'the session has ended',
})
