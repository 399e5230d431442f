import { nextTurn } from '../base/util/next-turn.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { reportToParent, serveParent } from '../platform/serve-parent.js'
import type { SaveStore } from '../saves/save-options.js'

export type RacerHandlers = {
  started(): void
  race(order: { readonly place: string; readonly id: string; readonly racer: number }): Promise<never>
}

/**
 * The program of one racing process, for the option `program` of `saveStoreConformance`. It keeps appending marks to
 * one save, reports each write that has succeeded, and ends with the process that has started it.
 *
 * ```ts
 * await saveStoreProcess((place, id) => folderSaves(place).of(id))
 * ```
 *
 * @param open makes the store of one save from `SaveStoresUnderTest.place`
 */
export async function saveStoreProcess(
  open: (place: string, id: string) => SaveStore<unknown> | Promise<SaveStore<unknown>>,
): Promise<void> {
  serveParent({
    started: () => undefined,
    race: async ({ id, place, racer }) => race(await open(place, id), racer),
  } satisfies RacerHandlers)
  // The caller may close its pool after this call, so the call lasts as long as the process.
  await new Promise(() => undefined)
}

async function race(store: SaveStore<unknown>, racer: number): Promise<never> {
  const { scheduler } = createRealEnvironment()
  const { signal } = new AbortController()
  for (let attempt = 0; ; attempt++) {
    const stored = await store.read({ signal })
    const replaces = stored?.mark ?? null
    const mark = `${racer}:${attempt}`
    try {
      await store.write({ state: [...((stored?.state ?? []) as string[]), mark], mark }, { replaces, signal })
      reportToParent(mark)
      // A store that answers at once would otherwise never let the report leave.
      await nextTurn(scheduler)
    } catch (error) {
      const latest = await store.read({ signal })
      const hasLostRace = latest && latest.mark !== replaces && !(latest.state as string[]).includes(mark)
      if (!hasLostRace) throw error
    }
  }
}
