import type { SaveStore } from '../items/saves/save-options.js'

/** What the suite sends to a process once all have started. */
export interface RaceOrder {
  readonly place: string
  readonly id: string
  readonly racer: number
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
  const report = (message: string) => new Promise((resolve) => process.send?.(message, resolve))
  process.once('disconnect', () => process.exit())
  const ordered = new Promise<RaceOrder>((resolve) => process.once('message', resolve))
  await report('started')
  const { id, place, racer } = await ordered
  const store = await open(place, id)
  const { signal } = new AbortController()
  for (let attempt = 0; ; attempt++) {
    const stored = await store.read({ signal })
    const replaces = stored?.mark ?? null
    const mark = `${racer}:${attempt}`
    try {
      await store.write({ state: [...((stored?.state ?? []) as string[]), mark], mark }, { replaces, signal })
      await report(mark)
    } catch (error) {
      const latest = await store.read({ signal })
      const hasLostRace = latest && latest.mark !== replaces && !(latest.state as string[]).includes(mark)
      if (!hasLostRace) throw error
    }
  }
}
