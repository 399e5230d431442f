import type { SaveCallContext, StoredSave } from '../save-options.js'

/** A copy of a save that a store has kept. Its `state` is as it was stored, which may be a `SaveEnvelope`. */
export interface EarlierSave extends StoredSave<unknown> {
  /** Twelve hexadecimal digits that tell it from the other copies of the same save. */
  readonly id: string
  /** When its snapshot was taken, by the wall clock of the server that took it. */
  readonly timeMs: number
  /** It was kept at a logout, during play, or just before a restore changed the inventory. */
  readonly reason: 'logout' | 'play' | 'restore'
  /** The reason that the game has given to `SaveSession.keepCopy()`, if it has asked for this copy during play. */
  readonly keptFor?: string | undefined
  /** The mark that was stored with the state. */
  readonly mark: string
}

/** One of all the saves in a store. */
export interface IdentifiedSave {
  /** The id under which the store has it. For a damaged save in a folder, whose id may be lost, it can be the name of its directory. */
  readonly id: string
  /** Set if `id` is only the name of such a directory. */
  readonly isIdLost?: true
  /** Undefined if the save is damaged. */
  readonly save: StoredSave<unknown> | undefined
}

/** What a store holds of a save, whether or not it can be read. */
export interface RawSave {
  /** The content of its file, or of its row's state. */
  readonly bytes: Uint8Array
  /** The mark by which the store compares it. */
  readonly mark: string | null
}

/** What the tools of a support desk need of a store. The four stores of the package provide it. */
export interface SaveArchive {
  /** Returns the store of one save. */
  of(id: string): {
    /** Returns the stored save, if there is one. */
    read(): Promise<unknown>
  }
  /** Yields every save once, as `list` yields their ids. A database is read in pages. */
  readAll(options?: Partial<SaveCallContext>): AsyncIterable<IdentifiedSave>
  /** Returns the copies that the option `keepEarlier` has kept of a save, newest first. A damaged one is left out with a warning. */
  earlier(id: string, options?: Partial<SaveCallContext>): Promise<EarlierSave[]>
  /**
   * Keeps a copy of a save that a restore is about to change, and resolves to the id of that copy once it is stored.
   * @throws InvalidArgumentError without the option `keepEarlier`; what the store throws
   */
  keepBeforeRestore(id: string, save: Pick<EarlierSave, 'mark' | 'state' | 'timeMs'>): Promise<string>
  /** Returns undefined if the store has no such save of its own. Without this method, a damaged save cannot be restored. */
  readonly readRaw?: (id: string) => Promise<RawSave | undefined>
  /**
   * Keeps a damaged save among the earlier ones, and then stores another in its place.
   * @throws ConflictError if the store no longer holds `damaged`; as `keepBeforeRestore`
   */
  readonly replaceDamaged?: (
    id: string,
    damaged: RawSave,
    save: Pick<EarlierSave, 'mark' | 'state' | 'timeMs'>,
  ) => Promise<void>
}

type ReadEarlier = (...call: Parameters<SaveArchive['earlier']>) => AsyncIterable<EarlierSave>

/**
 * The key of the streaming reader. It is a property of the function `earlier` itself, so that a game which replaces that
 * method has its own version called.
 */
const ONE_AT_A_TIME = Symbol.for('silo-mesh.each-earlier-save')

/** Makes the method `earlier` of a store that can read its copies one at a time. */
export function collectingEarlier(read: ReadEarlier): SaveArchive['earlier'] {
  const earlier: SaveArchive['earlier'] = async (id, options) => {
    const saves: EarlierSave[] = []
    for await (const save of read(id, options)) saves.push(save)
    return saves
  }
  return Object.assign(earlier, { [ONE_AT_A_TIME]: read })
}

/** As `SaveArchive.earlier`, but with a store of the package only one copy is in memory at a time. */
export async function* eachEarlier(
  store: Pick<SaveArchive, 'earlier'>,
  id: string,
): AsyncGenerator<EarlierSave> {
  const read = (store.earlier as { [ONE_AT_A_TIME]?: ReadEarlier })[ONE_AT_A_TIME]
  yield* read ? read(id) : await store.earlier(id)
}
