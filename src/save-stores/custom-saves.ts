import {
  InvalidArgumentError,
  SaveCallbackError,
  SaveDamagedError,
  SiloMeshError,
} from '../base/model/errors.js'
import type { JointStore } from '../saves/groups/joint-store.js'
import type { SaveCallContext } from '../saves/save-options.js'
import type { ListedSave, OwnSlot } from './save-slot.js'
import { type ArchivingSaveStores, saveStores } from './save-stores.js'

/** The place of one save in a game's own database. */
export interface SaveKey {
  /** The name that was given to `customSaves`. */
  readonly table: string
  /** Has 1 to 255 characters, and must be compared exactly. */
  readonly id: string
}

/** A save as a `SaveDriver` stores it. Both fields must be written and read together, atomically. */
export interface SaveRecord {
  /** The state, as JSON. */
  readonly json: string
  /** The version by which the save is compared, of at most 280 characters. It is null if no session has written the save yet. */
  readonly mark: string | null
}

/** A conditional write of one save. */
export interface SaveSwap extends SaveKey, SaveRecord {
  /** The mark that the save gets. */
  readonly mark: string
  /** The mark that the stored save must have. Null matches a missing save, and one without a mark. */
  readonly expected: string | null
}

/**
 * What `customSaves` needs of a database. A write resolves only once it is durable. Any error counts as an outage, and the call is
 * repeated, except for an InvalidArgumentError, which says that the database can never hold this state.
 */
export interface SaveDriver {
  /** Returns the latest completed write of any server, never that of a cache or a replica, or undefined if there is no save. */
  read(key: SaveKey, context: SaveCallContext): Promise<SaveRecord | undefined>
  /**
   * Atomically replaces the save if it has the `expected` mark, and returns whether it has matched, even if nothing
   * has changed.
   * Return false only if nothing was stored, and throw if an earlier try of the driver's own may have been. After a
   * write without an answer, a save may replace itself, and that commit must wait for the replicas like any other.
   * MySQL and MariaDB skip an `UPDATE` that changes nothing, so increment a column there.
   */
  swap(swap: SaveSwap, context: SaveCallContext): Promise<boolean>
  /** Atomically removes the save if it has the `expected` mark, and returns whether it did. */
  remove(key: SaveKey & Pick<SaveSwap, 'expected'>, context: SaveCallContext): Promise<boolean>
  /** Yields the id of every save in a table once. */
  list(table: string, context: SaveCallContext): AsyncIterable<string>
  /**
   * Writes all these saves in one transaction if each has its `expected` mark or already its new one, and otherwise writes none and
   * returns false. Without this method, `together` is refused.
   */
  swapAll?(swaps: readonly SaveSwap[], context: SaveCallContext): Promise<boolean>
}

const PLACE = "a game's own database"

/** The tables of one driver share a joint store, so that a deal can include both players and chunks. */
const JOINT_STORES = new WeakMap<SaveDriver, JointStore<SaveKey>>()

/**
 * Keeps saves in a database that the package does not know. The result serves as the `store` of a description, and like any other
 * store of the package. Check the driver with `saveStoreConformance`. It keeps no earlier saves, and has no identity by which the
 * mesh could tell it from a copy.
 * @throws InvalidArgumentError
 */
export function customSaves(driver: SaveDriver, table: string): ArchivingSaveStores {
  for (const name of ['read', 'swap', 'remove', 'list'] as const)
    if (typeof driver?.[name] !== 'function')
      throw new InvalidArgumentError(
        `customSaves: the driver lacks the method ${name}; see docs/guide/save-stores.md`,
      )
  if (typeof table !== 'string' || table === '')
    throw new InvalidArgumentError("customSaves: the name of a table expected, such as 'players'")

  const read = (id: string, signal: AbortSignal) =>
    call('read', async () => requireRecord(await driver.read({ table, id }, { signal })))
  const slotOf = (id: string): OwnSlot => ({
    async read({ signal }) {
      const record = await read(id, signal)
      return record && { state: parseState(id, record), mark: record.mark }
    },
    async readRaw(signal) {
      const record = await read(id, signal)
      return record && { bytes: Buffer.from(record.json), mark: record.mark }
    },
    swap: (expected, { json, mark }, signal) =>
      write('swap', () => driver.swap({ table, id, expected, json, mark }, { signal })),
    remove: (expected, signal) => write('remove', () => driver.remove({ table, id, expected }, { signal })),
  })
  async function* list(signal: AbortSignal): AsyncIterable<ListedSave> {
    for await (const id of driver.list(table, { signal })) {
      const record = await read(id, signal)
      if (record) yield { id, mark: record.mark, state: () => parseState(id, record) }
    }
  }
  const store = jointStoreOf(driver)
  return saveStores({
    slotOf,
    jointOf: (id) => ({ store, address: { table, id } }),
    records: { read: async () => ({ place: PLACE }) },
    list,
    history: undefined,
    retention: undefined,
  })
}

function jointStoreOf(driver: SaveDriver): JointStore<SaveKey> {
  const store: JointStore<SaveKey> = JOINT_STORES.get(driver) ?? {
    name: PLACE,
    mayRepeatWrites: true,
    whyUnsupported: () => (driver.swapAll ? undefined : 'the driver of its store has no swapAll()'),
    swapAll(swaps, signal) {
      const all = swaps.map(({ address, ...swap }) => ({ ...address, ...swap }))
      return write('swapAll', () => driver.swapAll!(all, { signal }))
    },
  }
  JOINT_STORES.set(driver, store)
  return store
}

/** The errors of an unknown database cannot be classified, and only an outage never costs a player the session. */
async function call<Result>(method: keyof SaveDriver, run: () => Promise<Result>): Promise<Result> {
  try {
    return await run()
  } catch (cause) {
    if (cause instanceof SiloMeshError) throw cause
    throw new SaveCallbackError(`${method}() of the driver of saves has failed with ${String(cause)}`, {
      cause,
    })
  }
}

/** A forgotten `return` would otherwise pass for a conflict, although the write has taken effect. */
function write(method: keyof SaveDriver, run: () => Promise<boolean>): Promise<boolean> {
  return call(method, async () => {
    const hasMatched: unknown = await run()
    if (typeof hasMatched === 'boolean') return hasMatched
    throw new TypeError('it must resolve to true or false')
  })
}

function requireRecord(record: SaveRecord | undefined): SaveRecord | undefined {
  if (record === undefined) return undefined
  if (typeof record?.json === 'string' && (typeof record.mark === 'string' || record.mark === null))
    return record
  throw new TypeError('it must resolve to { json, mark } with the JSON as text, or to undefined')
}

function parseState(id: string, { json }: SaveRecord): unknown {
  try {
    return JSON.parse(json)
  } catch (cause) {
    throw new SaveDamagedError(id, 'its state is not JSON', { cause })
  }
}
