import { InvalidArgumentError, SaveCallbackError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'

/** The options of `postgresSaves`, `mariadbSaves` and `folderSaves`. */
export interface SaveStoresOptions {
  /**
   * Whether the store creates its table or folder if that is missing at its first use. The default is true. With false,
   * a server that starts during a restore, or with a wrong name, does not take everybody for a new player.
   */
  readonly create?: boolean | undefined
}

/** Decides whether a missing table or folder is created. One that has been there is probably being restored. */
export class Creation {
  /** Set once the store has found its table or folder. */
  wasUsed = false
  private readonly isEnabled: boolean

  /** @throws InvalidArgumentError */
  constructor(
    caller: string,
    private readonly place: string,
    options: SaveStoresOptions,
  ) {
    requireKnownOptions(caller, options, { create: true })
    const { create = true } = options
    if (typeof create !== 'boolean') throw new InvalidArgumentError(`${caller}: create must be true or false`)
    this.isEnabled = create
  }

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
