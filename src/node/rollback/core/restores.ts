import { ConflictError } from '../../../base/model/errors.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import { isoDateMs, isoTime } from '../../../base/util/time-text.js'
import { type LedgerLine, RESTORE_BY } from '../../../durable/ledger/entry.js'

/** `restore-storage` has set one item of one storage back to a backup. */
export interface Restore {
  readonly storage: string
  readonly world: string | undefined
  readonly item: string
  readonly backupMs: number
  readonly timeMs: number
}

/** What a server tells the mesh before it runs `restore-storage`. `timeMs` is the time at which it begins. */
export interface RestoreNotice extends Omit<Restore, 'item'> {
  readonly serverId: string
  readonly replica: ReplicaId
  /** How many items it is about to change. */
  readonly changes: number
}

/** Returns the player's restore that a line records, if it records one. */
export function restoreOf({ by, item, outcome, storage, timeMs, world }: LedgerLine): Restore | undefined {
  if (outcome !== 'durable' || !by?.startsWith(RESTORE_BY)) return undefined
  const backupMs = isoDateMs(by.slice(RESTORE_BY.length))
  return backupMs === undefined ? undefined : { storage, world, item, backupMs, timeMs }
}

/** Finds the restores that have already reversed an operation. */
export class Restores {
  private readonly byPlace = new Map<string, Restore[]>()
  private readonly unread: RestoreNotice[] = []

  /** The player's restore and the operations name their items by the same keys. */
  add(restore: Restore): void {
    const key = placeKey(restore)
    this.byPlace.set(key, [...(this.byPlace.get(key) ?? []), restore])
  }

  /** Takes restores whose lines are out of reach, and which may therefore have changed any item of their storages. */
  addUnread(notices: readonly RestoreNotice[]): void {
    this.unread.push(...notices)
  }

  /**
   * Returns a player's restore that has reversed everything that happened at this place between the two times.
   * @throws ConflictError if only a restore whose lines are out of reach may have done so
   */
  covering(place: Place, firstMs: number, lastMs = firstMs): Restore | undefined {
    if (this.byPlace.size === 0 && this.unread.length === 0) return undefined
    const covers = ({ backupMs, timeMs }: Pick<Restore, 'backupMs' | 'timeMs'>) =>
      backupMs <= firstMs && lastMs < timeMs
    const restore = this.byPlace.get(placeKey(place))?.find(covers)
    if (restore) return restore
    const unread = this.unread.find((notice) => covers(notice) && storageKey(notice) === storageKey(place))
    if (unread) throw mayRepeat(unread)
    return undefined
  }
}

function mayRepeat({ backupMs, serverId, storage, timeMs, world }: RestoreNotice): ConflictError {
  const place = world === undefined ? storage : `${storage} in ${world}`
  return new ConflictError(
    `${serverId} has begun to put ${place} back to a backup, which may have reversed some of these operations, and the ledgers do not show all of that restore. If it still runs, or a server with its lines is away, repeat this later. Otherwise select other storages, or times before ${isoTime(backupMs)} or after ${isoTime(timeMs)}`,
  )
}

export function storageKey({ storage, world = '' }: Omit<Place, 'item'>): string {
  return `${world}\n${storage}`
}

type Place = Pick<Restore, 'storage' | 'world' | 'item'>

export function placeKey({ storage, world = '', item }: Place): string {
  return `${world}\n${storage}\n${item}`
}
