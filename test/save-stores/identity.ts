import type { SaveStores } from '../../src/index.js'
import type { StoreLabel } from '../../src/saves/core/store-uses.js'

/** What a store tells a login about itself. */
export async function labelsOf(store: ReturnType<SaveStores['of']>): Promise<StoreLabel[]> {
  const labels: StoreLabel[] = []
  const context = {
    signal: new AbortController().signal,
    identified: (label: StoreLabel) => labels.push(label),
  }
  await store.read(context)
  return labels
}

export async function identityOf(stores: SaveStores): Promise<string | undefined> {
  return (await labelsOf(stores.of('steve')))[0]!.identity
}

/** The identities that servers find which all begin to use a new store at once. */
export async function raceForIdentity(make: () => SaveStores): Promise<(string | undefined)[]> {
  return [...new Set(await Promise.all(Array.from({ length: 8 }, () => identityOf(make()))))]
}
