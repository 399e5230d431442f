import { isoDateMs } from '../../../base/util/time-text.js'
import { type LedgerLine, RESTORE_BY } from '../../../durable/ledger/entry.js'

/** `restore-storage` has set one item of one storage back to a backup. */
export interface Restore {
  readonly storage: string
  readonly world: string | undefined
  readonly item: string
  readonly backupMs: number
  readonly timeMs: number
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

  /** The player's restore and the operations name their items by the same keys. */
  add(restore: Restore): void {
    const key = placeKey(restore)
    this.byPlace.set(key, [...(this.byPlace.get(key) ?? []), restore])
  }

  /** Returns a player's restore that has reversed everything that happened at this place between the two times. */
  covering(place: Place, firstMs: number, lastMs = firstMs): Restore | undefined {
    if (this.byPlace.size === 0) return undefined
    return this.byPlace
      .get(placeKey(place))
      ?.find(({ backupMs, timeMs }) => backupMs <= firstMs && lastMs < timeMs)
  }
}

type Place = Pick<Restore, 'storage' | 'world' | 'item'>

export function placeKey({ storage, world = '', item }: Place): string {
  return `${world}\n${storage}\n${item}`
}
