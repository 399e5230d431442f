import { InvalidArgumentError } from '../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../base/model/items/item-key.js'
import { type OptionNames, requireKnownOptions } from '../base/model/options.js'
import { TAKE_OVER_AFTER_MS, TAKE_OVER_SILENT_AFTER_MS } from '../base/model/timings.js'
import type { CheckedTime } from '../base/util/checked-clock.js'
import type { CheckpointScope } from '../durable/checkpoints/scope.js'
import { type Container, checkContainer } from '../items/containers/container.js'
import type { Amount } from '../items/storage/amounts.js'
import type { InventoryChange, SaveReconciliation } from './core/save-correction.js'
import type { OpenedStore, StoreLabel } from './core/store-uses.js'

const DEFAULT_TIMEOUT_MS = 10_000
const DEFAULT_CALLBACK_TIMEOUT_MS = 30_000
const WORLD_AUTOSAVE_MS = 30_000

/**
 * The defaults of a player's session. A player can log in two seconds after a server's crash, a server that only lags keeps its
 * saves for a minute, and a crash undoes at most five seconds of other play.
 */
export const PLAYER_OPTIONS: Readonly<{
  takeOverAfterMs: number
  takeOverSilentAfterMs: number
  autosaveMs: number
}> = Object.freeze({
  takeOverAfterMs: TAKE_OVER_AFTER_MS,
  takeOverSilentAfterMs: TAKE_OVER_SILENT_AFTER_MS,
  autosaveMs: 5_000,
})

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

/** The context that every asynchronous callback receives. */
export interface SaveCallContext {
  /** Fires when the session has stopped waiting for this call. */
  readonly signal: AbortSignal
}

/**
 * What a login adds to the context of its first read. The stores of the package identify themselves this way, and not by an
 * option, so that a game which wraps or overrides their `read` is never credited with a store that it does not use.
 */
export interface LoginReadContext {
  readonly identified?: ((label: OpenedStore) => void) | undefined
}

/** A compare-and-swap that replaces only the mark of a save, and only in the store with that identity. */
export interface MarkSwap {
  readonly store: StoreLabel
  readonly expected: string
  readonly mark: string
}

/**
 * Makes the swap durably, and resolves to the JSON of the save's state. Undefined means that the swap has had no effect, and
 * never will.
 */
export type ClaimSave = (
  swap: MarkSwap,
  context: SaveCallContext & LoginReadContext,
) => Promise<string | undefined>

/** The context of `apply`. */
export interface SaveApplyContext extends SaveCallContext {
  /**
   * Gives items to the session's inventory once `apply` has returned, or takes them away if the amount is negative. Whatever is not
   * possible yet becomes a debt. It suits a starter kit. With several containers, `by` names one of them.
   */
  readonly give: (item: string | ItemKey, amount: number | bigint, by?: string) => void
}

/** The context of `write`. */
export interface SaveWriteContext {
  /**
   * The mark of the stored save that this write replaces, or null if there is none. The write must have no effect, and throw,
   * if the store holds another mark. That rules out two servers opening one save at the same instant.
   */
  readonly replaces: string | null
  /** When the state was captured, for a store that keeps earlier saves. It is absent if the write stores an old state again. */
  readonly moment?: SaveMoment | undefined
}

/** When a session took a snapshot. */
export interface SaveMoment {
  /** By the wall clock of its server, in milliseconds since the Unix epoch. */
  readonly timeMs: number
  /** @internal The time by which the store lets copies expire. */
  readonly checkedTime?: CheckedTime | undefined
  /** Whether it is the session's last one, as at a logout. */
  readonly isLast: boolean
  /** The copies that the game has asked for before this snapshot, oldest first. They may be kept once this save is stored, and may come again with the next. */
  readonly copies?: readonly RequestedCopy[] | undefined
}

/** A snapshot that `SaveSession.keepCopy()` has taken, with the mark of the same moment. */
export interface RequestedCopy extends NewSave<unknown> {
  /** The game's reason, of at most 100 characters. */
  readonly reason: string
  /** As `SaveMoment.timeMs`. */
  readonly timeMs: number
}

/** Where a game used to keep a save, such as `saveFile(path)`. Unlike the store of a session, it need not compare and swap. */
export interface FormerStore<State = unknown> {
  /**
   * Reads the stored save, or returns undefined if there is none. It must see the latest completed write of any server
   * and have no side effects, because it is called several times while opening, and around writes. A
   * SyntaxError or SaveDamagedError means that the save is damaged, and any other error that the store is unavailable.
   */
  read(context: SaveCallContext): StoredSave<State> | undefined | Promise<StoredSave<State> | undefined>
  /**
   * Replaces the stored save atomically, and returns or resolves only when the new one is durable. Treat
   * `state` as opaque JSON: it is a `SaveEnvelope` around the game's state.
   */
  write(save: NewSave<State>, context: SaveWriteContext & SaveCallContext): unknown
  /** As `SaveStore.comparesAndSwaps`. */
  readonly comparesAndSwaps?: boolean | undefined
}

/** Where a save is kept. docs/guide/save-stores.md lists the stores of the package, such as `folderSaves(path).of(id)`. */
export interface SaveStore<State> extends FormerStore<State> {
  /**
   * Must be true. It declares that `write` has no effect, and throws, unless the stored mark equals `replaces`. A session gets
   * past a write that fails or never answers by repeating it. A ConflictError tells the session that the write had no effect.
   */
  readonly comparesAndSwaps: boolean
}

/** A save of an open session that has failed. See `SessionOptions.onSaveFailed`. */
export interface SaveFailure {
  /** What `snapshot` or the store threw, or why the state cannot be stored. */
  readonly error: unknown
  /** How many saves in a row have failed, including this one. */
  readonly failures: number
  /** The age of the oldest move that the stored save lacks, in milliseconds, or 0 if it lacks none. */
  readonly unsavedMs: number
  /** Whether the session is closing, so that no later save will make up for this one. */
  readonly isLast: boolean
}

/** The game's side of a save session, and the options of `Saves.open()`. */
export interface SessionOptions<State> extends SaveStore<State> {
  /**
   * The items that the save contains. The session moves both sides, and makes its own corrections. A save with
   * several containers, such as a chunk, gives a map of them by name; the game may add and remove entries at any time, and
   * a container that it removes moves nothing more.
   */
  readonly inventory: Container<Amount> | ReadonlyMap<string, Container<Amount>>
  /**
   * The component that identifies a unique item while its other data changes, such as `'serial'`. A debt that finds no exact
   * match then takes an item with the same id and the same value of this component, unless that holds other items.
   * By default, and for items without the component, a debt takes only exact matches.
   *
   * The component is at the top level of an item's data, and its name is case-sensitive. If the serial number is
   * inside `custom_data`, name that, and put nothing there that changes. Values are compared with their types, so `7`
   * is not `7L`. The Java client and the Luanti mod lack this option. An item counts as holding others if it has a
   * component named `container`, `bundle_contents`, `charged_projectiles`, `items`, `contents` or `inventory`, in any
   * case and namespace. Where its data differs from the owed item's, outside `attribute_modifiers`, so does one of
   * those names at any depth, a field `item`, and a field `count`, `amount` or `quantity` in an entry of a list or
   * beside an `id` or `item`. The debt stays open until such an item is emptied, and the contents of an owed bag are
   * not looked for elsewhere.
   */
  readonly identityComponent?: string | undefined
  /**
   * The version of the game's state, a whole number that is stored with each save. The default is 0. A save of a later version is
   * refused with SaveTooNewError.
   */
  readonly version?: number | undefined
  /** Also loads the saves of later versions up to this one, after their release was taken back. They are then saved under `version`. */
  readonly acceptUpToVersion?: number | undefined
  /**
   * With a map of containers, names those that get an item which is due to the save, in order of preference. `origin` is the container
   * to which a correction or a restore would return it, and undefined for an operator's gift. What fits into none of them stays a
   * debt, or in the gift's storage. By default an item goes only to its origin, and a gift to the first container with space.
   */
  readonly deliverTo?: ((item: PreparedItem, origin: string | undefined) => readonly string[]) | undefined
  /**
   * Tells the game of changes to its containers that it has not asked for: corrections, settled debts and the moves of attached machines.
   * It is called in a microtask after the change, and so before the game's next event, but neither during the login nor after the session's end.
   * A debt can take items out of a trade's window, so withdraw both players' consent here.
   */
  readonly onInventoryChanged?: ((changes: readonly InventoryChange[]) => unknown) | undefined
  /** Replaces the live state with the stored one. It is called once, with undefined on a first login. */
  readonly apply: (state: State | undefined, context: SaveApplyContext) => unknown
  /**
   * Returns the live state, synchronously. It must include the items, and be data that JSON can hold. The session copies it at once,
   * for the last time before `SaveSession.signal` fires. While a `SaveSession.run()` is in flight, it has to work until
   * `SaveSession.close()` has settled.
   *
   * Let it and `apply` close over the objects of one login. If they looked the player up by id, a second login would
   * make the first session save the wrong object.
   */
  readonly snapshot: () => State
  /**
   * Saves at this interval, in milliseconds, and skips the write while nothing has changed. A player's session also saves at once
   * after it inserts items that its stored save lacks. The default is 5,000 for a player and 30,000 for a chunk. An explicit
   * undefined leaves the saving to the game, except that a session with take-over saves after every move.
   */
  readonly autosaveMs?: number | undefined
  /**
   * Lets a player log in while the server that last had the save is away. If its process is known to have ended, `open` loads
   * the stored save after so many milliseconds, and the session reconciles it when the server is back.
   * A server that is merely silent keeps the save for `takeOverSilentAfterMs`, which must not be shorter.
   *
   * The default is 2,000 for a player, and an explicit undefined turns take-over off. A chunk has none by default, because every
   * move of a hopper would cause a save. It applies to saves that were written with this option.
   * The session saves after every move, takes this as the default of `maxUnsavedMs`, and refuses
   * provisional withdrawals and operation ids. `insert` has no options, and so never takes an id.
   */
  readonly takeOverAfterMs?: number | undefined
  /**
   * How long a server that may still be running keeps the save, in milliseconds. It may only lag, and a take-over would then
   * double what the player has dropped or handed over there since the last save. The default is 60,000. The time counts across
   * logins, and one that reaches `timeoutMs` earlier rejects with SaveOwnerUnavailableError. With an explicit undefined the limit is
   * `timeoutMs`, and every login succeeds.
   *
   * Silence counts from the last heartbeat, and begins anew when a login sees that the server has stored another save.
   * For a server that answers, only the time in which logins are waiting counts. A server that was still running
   * reports what the player had gained or lost there outside storages, in its log and for a day in `silo-mesh doctor`.
   */
  readonly takeOverSilentAfterMs?: number | undefined
  /**
   * Tells the game what a reconciliation has undone or corrected, or that none is possible, so that it can tell the
   * player. It is called after `open` has resolved, and only once the outcome is saved. There is nothing left to apply.
   * Only the session that reconciles a save hears of it. A restarted server reconciles the saves of offline players by
   * itself, and only the ledger has those undos. A payment `from` a storage is listed as a take and an insertion, and
   * a correction is listed even if it has become a debt.
   */
  readonly onReconciled?: ((reconciliation: SaveReconciliation) => unknown) | undefined
  /**
   * Is called when a save fails after the login, at most twice a second. It only informs the game. An outage of the store ends no
   * session, and a state that cannot be saved ends its session with SaveStateRefusedError unless the game repairs it within ten
   * seconds. A last snapshot that fails is taken once more when this callback has returned.
   *
   * A save also fails for an object with private fields and no `toJSON`, if the state lacks the items of one of its
   * inventories, and while another session has the same inventory object.
   */
  readonly onSaveFailed?: ((failure: SaveFailure) => unknown) | undefined
  /**
   * Refuses moves with SaveOverdueError, which names the cause, while an earlier move has been unsaved for so many
   * milliseconds. The default is `takeOverAfterMs`, or no limit without take-over. The session saves after half that time at the latest.
   */
  readonly maxUnsavedMs?: number | undefined
  /**
   * Opens the save only if no server has a session of it, and otherwise rejects with SaveInUseError, as an admin's tool
   * needs it. Such a call never ends a session and never takes a save over, but it loads
   * the save of a retired server wherever a login would. A later login ends its session as usual.
   *
   * One with `refuseOnline` does not.
   */
  readonly ifOffline?: boolean | undefined
  /**
   * Rejects with SaveInUseError while a game has a session of the save, on this server or another, instead of ending that session.
   * A chunk always refuses while another server's game has it. Unlike `ifOffline`, it takes the save over after a crash, and goes before the operator's commands.
   */
  readonly refuseOnline?: boolean | undefined
  /**
   * @internal The library opens the save of an offline player, through the `open` that the game has lent it. The
   * session creates no save, and any login ends it. It leaves the carried marks of retired servers in the save, so that
   * the game hears of them at the player's own login.
   */
  readonly isLent?: boolean | undefined
  /** @internal `GameServer` has made the callbacks from a game's description. */
  readonly isDescribed?: boolean | undefined
  /** @internal Lets a login load a closed save in one call. It bypasses `read` and `write`, so no game may have wrapped them. */
  readonly claim?: ClaimSave | undefined
  /** @internal Every call of `read` and `write` goes to a store that answers many of them with one statement. */
  readonly isBatched?: boolean | undefined
  /** @internal The session cannot see into the state, and stores it again under the version that it has loaded. */
  readonly isOpaque?: boolean | undefined
  /** @internal Rejects with NotFoundError unless the stored save is one that this server's undo log continues. */
  readonly isGuessed?: boolean | undefined
  /**
   * By default a login rejects with SaveStoreForeignError unless the store is the one in which the mesh keeps its players, or its chunks.
   * The first login chooses that store, unless another mesh has it. Stores without an identity are not checked. False is for servers
   * that each have saves of their own.
   */
  readonly onlyMeshStore?: boolean | undefined
  /**
   * The `mark` of a SaveOwnerRetiredError or SaveUnverifiableError. That one save is then loaded as it is, although
   * items that were moved after it was written may be doubled or lost. A save that can be reconciled still is.
   * It has no effect while the save's server is merely away, and takes effect after `timeoutMs` if the mesh has never
   * heard of that server. Accepting an outdated copy causes a warning in the log, in `onReconciled`, and for a day in
   * `silo-mesh doctor`.
   */
  readonly accept?: string | undefined
  /**
   * How long `open` waits for the server that last had the save, and how long a save waits for `SaveSession.run()`, in
   * milliseconds. The default is 10,000, or `takeOverAfterMs` if that is longer.
   */
  readonly timeoutMs?: number | undefined
  /**
   * How long one read or write of the store, or one call of `create` or `apply`, may take, in milliseconds. The
   * default is 30,000, or `timeoutMs` if that is longer.
   */
  readonly callbackTimeoutMs?: number | undefined
  /** Aborts `open`, for example when the player disconnects. It has no effect on a session that is already open. */
  readonly signal?: AbortSignal | undefined
}

/** The options with their defaults. */
export interface CheckedSaveOptions extends SessionOptions<unknown> {
  readonly timeoutMs: number
  readonly callbackTimeoutMs: number
  /** Rejects with SaveInUseError if the game of another server has the save. Unlike `ifOffline`, it ends a lent session, and allows take-over. */
  readonly refusesPlayed: boolean
  /** Loads the save of a retired server as it is, like a session with take-over. */
  readonly acceptsRetired: boolean
}

const NAMES: OptionNames<SessionOptions<unknown>> = {
  read: true,
  write: true,
  comparesAndSwaps: true,
  inventory: true,
  identityComponent: true,
  version: true,
  acceptUpToVersion: true,
  deliverTo: true,
  onInventoryChanged: true,
  apply: true,
  snapshot: true,
  autosaveMs: true,
  takeOverAfterMs: true,
  takeOverSilentAfterMs: true,
  onReconciled: true,
  onSaveFailed: true,
  maxUnsavedMs: true,
  ifOffline: true,
  refuseOnline: true,
  isLent: true,
  isDescribed: true,
  claim: true,
  isBatched: true,
  isOpaque: true,
  isGuessed: true,
  onlyMeshStore: true,
  accept: true,
  timeoutMs: true,
  callbackTimeoutMs: true,
  signal: true,
}

/** The options that decide how promptly a save is stored, and who may load it. */
type Protecting = Pick<
  SessionOptions<unknown>,
  'autosaveMs' | 'onlyMeshStore' | 'takeOverAfterMs' | 'takeOverSilentAfterMs'
>

/** Fills in the defaults of a player or a chunk. An explicit undefined turns a timer off, but only false admits any store. */
export function withDefaults<Given extends Protecting>(isPlayer: boolean, given: Given): Given & Protecting {
  const { autosaveMs, takeOverAfterMs } = PLAYER_OPTIONS
  const timers: Protecting = isPlayer ? { autosaveMs, takeOverAfterMs } : { autosaveMs: WORLD_AUTOSAVE_MS }
  const options = { ...timers, ...given, onlyMeshStore: given.onlyMeshStore ?? true }
  if (options.takeOverAfterMs === undefined) return options
  return { takeOverSilentAfterMs: Math.max(TAKE_OVER_SILENT_AFTER_MS, options.takeOverAfterMs), ...options }
}

/** @throws InvalidArgumentError */
export function checkSaveOptions<State>(
  scope: CheckpointScope,
  given: SessionOptions<State>,
): CheckedSaveOptions {
  requireKnownOptions('saves.open', given, NAMES)
  const isPlayer = 'player' in scope
  const options = withDefaults(isPlayer, given as SessionOptions<unknown>)
  const { accept, autosaveMs, inventory, takeOverAfterMs, maxUnsavedMs = takeOverAfterMs } = options
  if (takeOverAfterMs !== undefined) checkTakeOver(options, takeOverAfterMs)
  else if (options.takeOverSilentAfterMs !== undefined)
    refuse('takeOverSilentAfterMs needs takeOverAfterMs, such as 2000, without which no save is taken over')
  const { timeoutMs = Math.max(DEFAULT_TIMEOUT_MS, takeOverAfterMs ?? 0) } = options
  if (timeoutMs < (given.takeOverAfterMs ?? 0)) refuse('timeoutMs must not be less than takeOverAfterMs')
  const { callbackTimeoutMs = Math.max(timeoutMs, DEFAULT_CALLBACK_TIMEOUT_MS) } = options
  for (const name of ['read', 'write'] as const)
    if (typeof options[name] !== 'function')
      refuse(
        `${name} must be a function; a store such as ...folderSaves(path).of(id) provides read and write`,
      )
  for (const name of ['apply', 'snapshot'] as const)
    if (typeof options[name] !== 'function') refuse(`${name} must be a function`)
  if (options.comparesAndSwaps !== true)
    refuse(
      'the store must compare and swap, and declare that with comparesAndSwaps: true. Load the saves of any other store, such as saveFile(path), through folderSaves(folder).of(id, { from }); see docs/guide/save-stores.md',
    )
  if (inventory === undefined)
    refuse(
      'inventory is missing; ...plainInventory(counts) or slotContainer() makes one of the items in the state',
    )
  for (const container of inventory instanceof Map ? inventory.values() : [inventory])
    checkContainer('saves.open: inventory', container)
  if (options.identityComponent !== undefined) checkIdentity(options)
  checkVersions(options)
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0)) refuse('timeoutMs must be a number of 0 or more')
  for (const [name, ms] of Object.entries({ autosaveMs, callbackTimeoutMs, maxUnsavedMs }))
    if (ms !== undefined && !(Number.isFinite(ms) && ms > 0))
      refuse(`${name} must be a number of milliseconds above 0`)
  for (const name of ['deliverTo', 'onInventoryChanged', 'onReconciled', 'onSaveFailed'] as const)
    if (options[name] !== undefined && typeof options[name] !== 'function')
      refuse(`${name} must be a function`)
  for (const name of ['ifOffline', 'onlyMeshStore', 'refuseOnline'] as const)
    if (options[name] !== undefined && typeof options[name] !== 'boolean')
      refuse(`${name} must be true or false`)
  if (options.signal && typeof options.signal.addEventListener !== 'function')
    refuse('signal must be an AbortSignal, such as controller.signal')
  if (accept !== undefined && typeof accept !== 'string')
    refuse('accept must be the mark of the error that refused the save')
  const refusesPlayed = !isPlayer || options.refuseOnline === true
  // A game that opens its sessions by hand decides about such a save with `accept`.
  const acceptsRetired = !isPlayer && options.isDescribed === true
  return { ...options, timeoutMs, callbackTimeoutMs, maxUnsavedMs, refusesPlayed, acceptsRetired }
}

function checkVersions({ acceptUpToVersion = 0, version = 0 }: SessionOptions<unknown>): void {
  for (const [name, value] of Object.entries({ version, acceptUpToVersion }))
    if (!(Number.isSafeInteger(value) && value >= 0))
      refuse(`${name} must be a whole number from 0 on, such as 2`)
}

function checkIdentity({ identityComponent }: SessionOptions<unknown>): void {
  if (typeof identityComponent !== 'string' || !/^([^\s:]+:)?[^\s.]+$/.test(identityComponent))
    refuse(
      "identityComponent must be the name of a component at the top level of an item's data, such as 'serial', and not a path",
    )
}

function checkTakeOver(options: SessionOptions<unknown>, afterMs: number): void {
  const { takeOverSilentAfterMs = afterMs } = options
  if (!(Number.isFinite(afterMs) && afterMs > 0))
    refuse('takeOverAfterMs must be a number of milliseconds above 0, such as 2000')
  if (!(Number.isFinite(takeOverSilentAfterMs) && takeOverSilentAfterMs >= afterMs))
    refuse(
      'takeOverSilentAfterMs must be a number of milliseconds of at least takeOverAfterMs, such as 60000',
    )
}

function refuse(problem: string): never {
  throw new InvalidArgumentError(`saves.open: ${problem}`)
}
