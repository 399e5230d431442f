/**
 * *Carries saves over* from a game's former store: each save migrates at its first write, and the old copy is labelled
 * as moved. A *slot* is the place of one save, and the save's *mark* is the version by which it is compared and
 * swapped.
 */

import { SaveDamagedError } from '../base/model/errors.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { MOVED } from '../saves/core/save-mark.js'
import type { StoreLabel } from '../saves/core/store-uses.js'
import type { FormerStore, MarkSwap, StoredSave } from '../saves/save-options.js'
import { DELETED, isMoved, type ReadContext, type SaveSlot } from './save-slot.js'

interface FormerSave {
  readonly store: FormerStore
  readonly save: StoredSave<unknown>
}

/** A save is labelled as moved in its former store, and is not here. The game may use a wrong table. */
export class StrandedSaveError extends SaveDamagedError {
  constructor(
    id: string,
    readonly formerMark: string | null,
  ) {
    super(
      id,
      'its former copy is labelled as moved, but this store does not have it (if it was deleted on purpose, delete(id, { from }) of the store deletes that copy too)',
    )
  }
}

/**
 * Yields the copies of a save that its former stores hold. Those stores may have been made read-only for the move. The mesh hears
 * only of one that still has the save, so that it can be forgotten once all saves have moved.
 */
async function* formerSaves(
  stores: readonly FormerStore[],
  { identified, signal }: Omit<ReadContext, 'needsPrimary'>,
): AsyncIterable<FormerSave> {
  for (const store of stores) {
    const labels: StoreLabel[] = []
    const context: ReadContext = {
      signal,
      needsPrimary: false,
      ...(identified && { identified: (label) => void labels.push(label) }),
    }
    const save = await store.read(context)
    if (save === undefined || save?.mark === DELETED.mark) continue
    if (!isMoved(save)) for (const label of labels) identified?.(label)
    yield { store, save }
  }
}

/** Returns the label of a former store, if that has one and its save has not moved. */
export async function findUnmoved(from: FormerStore, signal: AbortSignal): Promise<StoreLabel | undefined> {
  const labels: StoreLabel[] = []
  for await (const _ of formerSaves([from], { signal, identified: (label) => void labels.push(label) })) break
  return labels[0]
}

/**
 * Lets a slot that is empty, or whose save has moved away, stand for the save that one of the former stores holds. The
 * save keeps its mark, so one that a crash left open is reconciled as usual. Servers that race to move it all expect the
 * same in the slot, and so only one wins.
 */
export function carryingOver(id: string, slot: SaveSlot, formerStores: readonly FormerStore[]): SaveSlot {
  let isFilled = false

  async function readSlot(context: ReadContext): Promise<StoredSave<unknown> | undefined> {
    const save = await slot.read(context)
    isFilled = save !== undefined && !isMoved(save)
    return save
  }

  /** Returns what the slot holds, and the former save if that counts instead. */
  async function locate(context: ReadContext) {
    const own = await readSlot(context)
    if (own && !isMoved(own)) return { own }
    for await (const former of formerSaves(formerStores, context)) {
      // A save can only have moved to a store that compares and swaps, and has a mark there. Any other copy is older.
      if (!own || (former.store.comparesAndSwaps && former.save.mark !== null)) return { own, former }
    }
    return { own }
  }

  /**
   * Whether the slot itself has a save. A damaged one counts, since an open session replaces it. A damaged former save
   * does not, because it may be the only copy.
   */
  async function holdsSave(context: ReadContext): Promise<boolean> {
    try {
      if (!isFilled) await readSlot(context)
      return isFilled
    } catch (error) {
      if (error instanceof SaveDamagedError) return true
      throw error
    }
  }

  async function claim(swap: MarkSwap, signal: AbortSignal): Promise<string | undefined> {
    const json = await slot.claim!(swap, signal)
    isFilled = json !== undefined
    return json
  }

  return {
    claim: slot.claim && claim,
    async read(context) {
      const { former, own } = await locate(context)
      if (!former || !isMoved(former.save)) return former ? former.save : own
      // Another server may have moved the save between the two reads.
      const moved = await readSlot(context)
      if (moved) return moved
      throw new StrandedSaveError(id, former.save.mark)
    },
    async swap(expected, save, signal) {
      const context = { signal, needsPrimary: true }
      const { former, own } = (await holdsSave(context)) ? {} : await locate(context)
      if (!former) {
        const isSwapped = await slot.swap(expected, save, signal)
        isFilled = isSwapped
        return isSwapped
      }
      if (former.save.mark !== expected || !(await slot.swap(own?.mark ?? null, save, signal))) return false
      isFilled = true
      await labelAsMoved(id, former, signal)
      return true
    },
    /** The former copies go first, because one that was never labelled would otherwise count again. */
    async remove(expected, signal) {
      const { former, own } = await locate({ signal, needsPrimary: true })
      const current = own && isMoved(former?.save) ? own : (former?.save ?? own)
      if (current?.mark !== expected) return false
      for await (const { save, store } of formerSaves(formerStores, { signal }))
        await store.write(DELETED, {
          replaces: store === former?.store ? former.save.mark : save.mark,
          signal,
        })
      return own === undefined || slot.remove(own.mark, signal)
    },
  }
}

/** The new save is stored by now, so a former store that is read-only must not fail the login. */
async function labelAsMoved(id: string, { save, store }: FormerSave, signal: AbortSignal): Promise<void> {
  try {
    await store.write({ state: save.state, mark: MOVED + (save.mark ?? '') }, { replaces: save.mark, signal })
  } catch (error) {
    createRealEnvironment().warn?.(
      `The former save of ${id} could not be labelled as moved (${String(error)}). A server that still loads it may double items.`,
    )
  }
}
