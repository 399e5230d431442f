import { SaveCallbackError } from '../../base/model/errors.js'

export interface ListedCopy {
  readonly id: string
  readonly timeMs: number
}

/** An earlier save as a store holds it. See `copy-format.ts`. */
export interface Copy extends ListedCopy {
  readonly json: string
}

/** A copy with the id of its save. */
export interface CopyOfSave extends Copy {
  readonly saveId: string
}

export type CopyKey = Pick<CopyOfSave, 'id' | 'saveId'>

/** Returns the time of the latest copy of any save that is no later than `untilMs`, or undefined if there is none. */
export type Timeline = (untilMs: number) => Promise<number | undefined>

export function timelineOf(times: readonly number[]): Timeline {
  return async (untilMs) => {
    let latestMs: number | undefined
    for (const timeMs of times) if (timeMs <= untilMs) latestMs = Math.max(timeMs, latestMs ?? timeMs)
    return latestMs
  }
}

/** The database denies access to the table of earlier saves, and does not say whether that table exists. */
export class ShelfDeniedError extends SaveCallbackError {}

/** The table, folder or map in which a store keeps the earlier copies of its saves. It may not exist until the first `add`. */
export interface SaveHistory {
  /** Whether a call for many copies takes hardly longer than one for a single copy. */
  readonly supportsBatches?: true
  /** Skips a copy if its save already has one with that id. */
  add(copies: readonly CopyOfSave[], signal: AbortSignal): Promise<void>
  /** Lists the copies of each save, in any order and without reading their content. */
  list(ids: readonly string[], signal: AbortSignal): Promise<ReadonlyMap<string, readonly ListedCopy[]>>
  /** Removes these copies. The list must not be empty. */
  remove(copies: readonly CopyKey[], signal: AbortSignal): Promise<void>
  /** Removes all copies of a save. */
  clear(id: string, signal: AbortSignal): Promise<void>
  /** The result serves for one search, and need not know of later copies. */
  timeline(signal: AbortSignal): Promise<Timeline>
  /** Removes the copies of all saves from before that time. */
  expire(beforeMs: number, signal: AbortSignal): Promise<void>
  /** Returns the JSON of one copy, or undefined if it has been removed. */
  read(id: string, copy: ListedCopy, signal: AbortSignal): Promise<string | undefined>
}

/** The most copies that one statement removes, which bounds the rows that it locks and the time for which it does. */
export const EXPIRED_AT_ONCE = 500

export function memoryHistory(): SaveHistory {
  /** One entry for each save that has copies, until they are removed or expire. */
  const copies = new Map<string, Copy[]>()
  const set = (id: string, kept: Copy[]) => void (kept.length > 0 ? copies.set(id, kept) : copies.delete(id))
  const of = (id: string) => copies.get(id) ?? []
  return {
    async add(added) {
      for (const { saveId, ...copy } of added)
        if (!of(saveId).some((each) => each.id === copy.id)) set(saveId, [copy, ...of(saveId)])
    },
    list: async (ids) => new Map(ids.map((id) => [id, of(id)])),
    async remove(surplus) {
      for (const { id, saveId } of surplus) {
        const kept = of(saveId).filter((copy) => copy.id !== id)
        set(saveId, kept)
      }
    },
    clear: async (id) => set(id, []),
    timeline: async () => timelineOf([...copies.values()].flat().map(({ timeMs }) => timeMs)),
    async expire(beforeMs) {
      const isKept = ({ timeMs }: Copy) => timeMs >= beforeMs
      for (const [id, all] of copies) set(id, all.filter(isKept))
    },
    read: async (id, copy) => of(id).find((each) => each.id === copy.id)?.json,
  }
}
