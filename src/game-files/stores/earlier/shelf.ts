import { SaveCallbackError } from '../../../base/model/errors.js'

export interface ListedCopy {
  readonly id: string
  readonly timeMs: number
}

/** An earlier save as a store holds it. See `copy-format.ts`. */
export interface Copy extends ListedCopy {
  readonly json: string
}

/** The database denies the place of the copies, and does not say whether that exists. */
export class ShelfDeniedError extends SaveCallbackError {}

/** The place where a kind of store keeps its earlier saves. Until the first `add`, that place may not exist. */
export interface Shelf {
  /** Has no effect if the save already has a copy with that id. */
  add(id: string, copy: Copy, signal: AbortSignal): Promise<void>
  /** In any order, and without reading the copies. */
  list(id: string, signal: AbortSignal): Promise<ListedCopy[]>
  /** Removes the copies of a save that have these ids, of which there is at least one. */
  remove(id: string, copies: readonly string[], signal: AbortSignal): Promise<void>
  /** Removes all copies of a save. */
  clear(id: string, signal: AbortSignal): Promise<void>
  /** Removes the copies of all saves from before that time. */
  expire(beforeMs: number, signal: AbortSignal): Promise<void>
  /** Returns the JSON of one copy, or undefined if it has been removed. */
  read(id: string, copy: ListedCopy, signal: AbortSignal): Promise<string | undefined>
}

/** The most copies that one statement removes, which bounds the rows that it locks and the time for which it does. */
export const EXPIRED_AT_ONCE = 500

export function memoryShelf(): Shelf {
  /** One entry for each save that has copies, until they are removed or expire. */
  const copies = new Map<string, Copy[]>()
  const set = (id: string, kept: Copy[]) => void (kept.length > 0 ? copies.set(id, kept) : copies.delete(id))
  const of = (id: string) => copies.get(id) ?? []
  return {
    async add(id, copy) {
      if (!of(id).some((each) => each.id === copy.id)) set(id, [copy, ...of(id)])
    },
    list: async (id) => of(id),
    async remove(id, surplus) {
      const isKept = (copy: Copy) => !surplus.includes(copy.id)
      set(id, of(id).filter(isKept))
    },
    clear: async (id) => set(id, []),
    async expire(beforeMs) {
      const isKept = ({ timeMs }: Copy) => timeMs >= beforeMs
      for (const [id, all] of copies) set(id, all.filter(isKept))
    },
    read: async (id, copy) => of(id).find((each) => each.id === copy.id)?.json,
  }
}
