import { InvalidArgumentError, SaveCallbackError } from '../base/model/errors.js'
import { requireKnownOptions } from '../base/model/options.js'
import { type KeepEarlierOptions, type Retention, retentionOf } from './earlier/retention.js'

/** The options of `postgresSaves`, `mariadbSaves` and `folderSaves`. */
export interface SaveStoresOptions {
  /**
   * Whether the store creates its table or folder if that is missing at its first use. The default is true. With false,
   * a server that starts during a restore, or with a wrong name, does not take everybody for a new player.
   * A running server never creates it again, and its calls fail with SaveCallbackError while it is missing.
   */
  readonly create?: boolean | undefined
  /**
   * Keeps a copy of each save at its logout and at an interval during play. `{}` gives the defaults. Without it none
   * is kept.
   * Copies are made after the save is stored, a move never waits for one, and a failure only causes a warning. Expired
   * ones are removed at most once an hour, 500 at a time, and only while this is on. The copies of a save that has
   * gone missing stay.
   */
  readonly keepEarlier?: KeepEarlierOptions | undefined
}

interface StoreSettings {
  readonly create: boolean
  readonly retention: Retention | undefined
}

/** @throws InvalidArgumentError */
export function settingsOf(caller: string, options: SaveStoresOptions): StoreSettings {
  requireKnownOptions(caller, options, { create: true, keepEarlier: true })
  const { create = true, keepEarlier } = options
  if (typeof create !== 'boolean') throw new InvalidArgumentError(`${caller}: create must be true or false`)
  return { create, retention: retentionOf(caller, keepEarlier) }
}

/**
 * Decides whether a missing table or folder is created. One that has existed before is probably being restored, and is
 * left alone.
 */
export class Creation {
  /** Set once the store has found its table or folder. */
  wasUsed = false

  constructor(
    private readonly place: string,
    private readonly isEnabled: boolean,
  ) {}

  get isAllowed(): boolean {
    return this.isEnabled && !this.wasUsed
  }

  missingError(cause: unknown): SaveCallbackError {
    const remedy = this.wasUsed
      ? 'has disappeared; saves resume when it is restored or created again'
      : 'does not exist, and the store has create: false; create it, or correct its name'
    return new SaveCallbackError(`${this.place} ${remedy}`, { cause })
  }
}
