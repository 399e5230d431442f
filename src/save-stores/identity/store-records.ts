import { isStoreIdentity, newStoreIdentity } from '../../base/model/store-identity.js'
import type { Environment } from '../../base/ports/environment.js'
import type { OpenedStore, ProbedStore, StoreLabel, StoreTokens } from '../../saves/core/store-uses.js'

/** What a store records of itself: its identity, and the name of the mesh that has claimed it. Each is written once. */
export type RecordName = 'identity' | 'mesh'

export interface StoreRecords {
  /**
   * Reads a record, and first stores `initial` if there is none and the privileges allow that. With `initial`, it is
   * called after a read of a save, when the table exists. Nothing is cached, because a pool may lead to another
   * database by now.
   * @param initial has only letters, digits and `_.-`
   */
  read(name: RecordName, initial: string | undefined, signal: AbortSignal): Promise<FoundRecord>
}

export interface FoundRecord {
  /** As in `StoreLabel`. */
  readonly place: string
  readonly text?: string | undefined
}

export async function identify(
  { random }: Environment,
  records: StoreRecords,
  signal: AbortSignal,
  found?: FoundRecord,
): Promise<Pick<OpenedStore, 'identity' | 'meshOf' | 'place'>> {
  const record = found ?? (await records.read('identity', newStoreIdentity(random), signal))
  return {
    ...labelOf(record),
    meshOf: async (claim, aborted) => (await records.read('mesh', claim, aborted)).text,
  }
}

export function probedStore(records: StoreRecords, tokens: StoreTokens): ProbedStore {
  return { tokens, label: async (signal) => labelOf(await records.read('identity', undefined, signal)) }
}

function labelOf({ place, text }: FoundRecord): StoreLabel {
  return { place, identity: isStoreIdentity(text) ? text : undefined }
}
