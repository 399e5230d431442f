import type { StoredSave } from '../../items/saves/save-options.js'

/** A save with its state as JSON, in which NUL and lone surrogates are escaped. */
export interface SerialisedSave {
  readonly json: string
  readonly mark: string
}

/** The place of one save: a compare-and-swap register, which is all that a kind of store has to implement. */
export interface SaveSlot {
  /** @throws SaveDamagedError */
  read(signal: AbortSignal): Promise<StoredSave<unknown> | undefined>
  /**
   * Stores the save durably if the stored mark is the expected one, and returns whether it did. Null stands both for no
   * save and for a save without a mark.
   */
  swap(expected: string | null, save: SerialisedSave, signal: AbortSignal): Promise<boolean>
}
