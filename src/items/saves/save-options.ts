import { InvalidArgumentError } from '../../base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'

const DEFAULT_TIMEOUT_MS = 10_000

/** A save as the game stores it. The state and the mark must be written and read together, atomically. */
export interface StoredSave<State> {
  /** The game's own data, which silo-mesh never inspects. */
  readonly state: State
  /** An opaque string of at most 280 characters. Return null for a save from before the game used `node.saves`. */
  readonly mark: string | null
}

/** A save that the game is asked to write. */
export interface NewSave<State> extends StoredSave<State> {
  /** The mark to store with the state. */
  readonly mark: string
}

/** What `SaveOptions.write` is told besides the save itself. */
export interface SaveWriteContext {
  /**
   * The mark of the stored save that this write replaces, or null if there is none. A store that can compare and swap
   * should throw when it holds another mark, which rules out two servers opening one save at the same instant.
   */
  readonly replaces: string | null
}

/** A change to a loaded state that makes up for operations which could not be undone in the storages. */
export interface SaveCorrection {
  /** Positive: give so many items to the player or container. Negative: take so many away. Never 0. */
  readonly amount: bigint
  /** The canonical item key, under the item's present name. */
  readonly item: string
  /** The item's canonical text. It differs from `item` only for a large item, whose key contains a hash. */
  readonly text: string
  /** The `by` of the operations, which tells a world which of its containers is meant. */
  readonly by: string | undefined
  /** The id of the storage on the other side of the operations. */
  readonly storage: string
  /** The world of that storage, or undefined if all servers share it. */
  readonly world: string | undefined
}

/** The game's side of a save session, and the options of `Saves.open()`. */
export interface SaveOptions<State> {
  /**
   * Reads the stored save, or returns undefined if there is none. It must see the latest completed write of any server
   * and have no side effects, because it is called several times while opening and once before each write.
   */
  readonly read: () => StoredSave<State> | undefined | Promise<StoredSave<State> | undefined>
  /** Replaces the live state with the stored one. It is called once, with undefined on a first login. */
  readonly apply: (state: State | undefined) => unknown
  /**
   * Applies corrections to the live state, additions first. It is called after `apply`, and only if there are any. They
   * become part of the save that `open` writes, so they count once even if a crash makes the call happen again.
   */
  readonly correct: (corrections: readonly SaveCorrection[]) => unknown
  /** Returns a copy of the live state, synchronously. It has to work until `SaveSession.close()` has settled. */
  readonly snapshot: () => State
  /** Replaces the stored save atomically, and returns or resolves only when the new one is durable. */
  readonly write: (save: NewSave<State>, context: SaveWriteContext) => unknown
  /**
   * The `mark` of a SaveOwnerRetiredError or SaveUnverifiableError. That one save is then loaded as it is, although
   * items that were moved after it was written may be doubled or lost. A save that can be reconciled still is.
   */
  readonly accept?: string | undefined
  /**
   * How long `open` waits for the server that last had the save, and how long a save waits for `SaveSession.run()`, in
   * milliseconds. The default is 10,000.
   */
  readonly timeoutMs?: number | undefined
  /** Aborts `open`, for example when the player disconnects. It has no effect on a session that is already open. */
  readonly signal?: AbortSignal | undefined
}

export type CheckedSaveOptions<State> = SaveOptions<State> & { readonly timeoutMs: number }

const CALLBACKS = ['read', 'apply', 'correct', 'snapshot', 'write'] as const
const NAMES: OptionNames<SaveOptions<unknown>> = {
  read: true,
  apply: true,
  correct: true,
  snapshot: true,
  write: true,
  accept: true,
  timeoutMs: true,
  signal: true,
}

/** @throws InvalidArgumentError */
export function checkSaveOptions<State>(options: SaveOptions<State>): CheckedSaveOptions<State> {
  requireKnownOptions('saves.open', options, NAMES)
  for (const name of CALLBACKS) {
    if (typeof options[name] !== 'function')
      throw new InvalidArgumentError(
        `saves.open: ${name} must be a function; all of ${CALLBACKS.join(', ')} are required`,
      )
  }
  const { accept, timeoutMs = DEFAULT_TIMEOUT_MS } = options
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError('saves.open: timeoutMs must be a number of 0 or more')
  if (accept !== undefined && typeof accept !== 'string')
    throw new InvalidArgumentError('saves.open: accept must be the mark of the error that refused the save')
  return { ...options, timeoutMs }
}
