import { ConfigError, InvalidArgumentError } from '../base/model/errors.js'
import type { PreparedItem } from '../base/model/items/item-key.js'
import { type OptionNames, requireKnownOptions } from '../base/model/options.js'
import type { Container } from '../items/containers/container.js'
import type { Amount } from '../items/storage/amounts.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { ArchivingSaveStores } from '../save-stores/save-stores.js'
import { type ItemCounts, plainInventory } from '../saves/inventory/plain-inventory.js'
import {
  checkSaveOptions,
  type FormerStore,
  type SessionOptions,
  withDefaults,
} from '../saves/save-options.js'

/**
 * Counts by item, such as `{ 'minecraft:diamond': 64 }`, or a container such as `slotContainer` makes.
 * A record that has an item keeps its key. A new item is spelt with its namespace unless the record's other items, or
 * else the session's own calls, leave that out. A game with short ids therefore begins every record with one of them,
 * as in `{ gold: 0 }`. An emptied count stays at 0, unless its item has data.
 */
export type Items = ItemCounts | Container<Amount>

/**
 * What a game says once about its players, or about its chunks with machines. A state is data that JSON can hold, and is saved
 * whole. Give either `inventory` or `inventories`. They are called at every move, so the game may replace any part of the state.
 * A round of hoppers shares those calls, so `spaceFor` and the callbacks of slots must replace no inventory.
 */
export interface SaveDescription<State> {
  /**
   * Returns the state of a first login, with the starter kit or from the game's former account. The game gets a copy of it, as if it
   * had been saved and loaded. It is called again if that login fails before its save is stored, so it must only read.
   * The copy lets all players share one starter kit. If the former account cannot be read, it must throw, or the
   * player would start anew for good.
   */
  create(id: string, node: MeshNode): State | Promise<State>
  /**
   * Makes a state of what was saved, which may be from any earlier version of the game. It adds the fields and inventories that are
   * new since, and rebuilds objects of the game's own classes from what their `toJSON` gave. The operator's tools call it too, so it
   * must have no other effect.
   *
   * Its result is not copied, so a login is refused if it shares an inventory with another player.
   */
  // biome-ignore lint/suspicious/noExplicitAny: like the result of JSON.parse, it has whatever type the game declares for it
  revive?(saved: any, node: MeshNode): State
  /**
   * A whole number, 0 by default. Raise it in each release that saves something which earlier ones would drop. A server refuses the
   * save of a later version with SaveTooNewError.
   * The support desk's commands raise a save's version like a login, so run them on an updated server. If an older
   * server has crashed with unsaved moves of such a save, they are undone once it is updated, or once it is back and
   * the player is online.
   */
  readonly version?: number | undefined
  /**
   * Also loads the saves of later versions up to this one, after their release was taken back. What this build does
   * not save is then lost.
   * It also cannot see the inventories that they have added, so restoring a player would give their items a second
   * time. Give the next release a version above this number.
   */
  readonly acceptUpToVersion?: number | undefined
  /** Returns the items in a state. The session changes them in place. */
  inventory?(state: State): Items
  /** Returns the containers of a state by name, such as the machines of a chunk. The game may add and remove entries at any time. */
  inventories?(state: State): Readonly<Record<string, Items>>
  /** For counts, how many more of an item fit. `name` is that of the container among `inventories`. By default there is no limit. */
  spaceFor?(state: State, item: PreparedItem, name: string | undefined): number
  /**
   * Names the `inventories` that get a gift, a correction or a restored item, in order of preference. `origin` is the one that had the
   * item, and undefined for an operator's gift. What fits into none of them stays a debt, or in the gift's storage. By default an item
   * goes only to its origin, and a gift to the first inventory with space.
   */
  deliverTo?(state: State, item: PreparedItem, origin: string | undefined): readonly string[]
  /** The component that identifies a unique item while its other data changes, such as `'serial'`. */
  readonly identityComponent?: string | undefined
  /**
   * The table or subfolder in `saves`, or a store of the package, such as `customSaves` makes of a game's own. The defaults are the tables `player_saves` and `chunk_saves`, and
   * the folders `players` and `chunks`. A game whose saves silo-mesh already keeps names their place here. A table with
   * the game's own columns is no store, so read it in `create` (docs/guide/existing-game.md).
   */
  readonly store?: string | ArchivingSaveStores | undefined
  /** Returns the former store of a save, such as `folderSaves(path).of(id)`, from which it moves at its next load. */
  from?(id: string): FormerStore
  /** Replaces the defaults of a session. An explicit undefined turns a timer off. */
  readonly session?: SessionTuning | undefined
}

/** The options of a session that a description may set. */
export type SessionTuning = Pick<
  SessionOptions<unknown>,
  | 'autosaveMs'
  | 'callbackTimeoutMs'
  | 'maxUnsavedMs'
  | 'onlyMeshStore'
  | 'takeOverAfterMs'
  | 'takeOverSilentAfterMs'
  | 'timeoutMs'
>

export const SESSION_TUNING: OptionNames<SessionTuning> = {
  autosaveMs: true,
  callbackTimeoutMs: true,
  maxUnsavedMs: true,
  onlyMeshStore: true,
  takeOverAfterMs: true,
  takeOverSilentAfterMs: true,
  timeoutMs: true,
}

export const DESCRIPTION_FIELDS: OptionNames<SaveDescription<unknown>> = {
  create: true,
  revive: true,
  version: true,
  acceptUpToVersion: true,
  inventory: true,
  inventories: true,
  spaceFor: true,
  deliverTo: true,
  identityComponent: true,
  store: true,
  from: true,
  session: true,
}

/** The fields of a description that are options of its sessions. */
type PassedOn = 'acceptUpToVersion' | 'identityComponent' | 'version'

/** The defaults of a session, with the changes that a description makes. */
export function tuningOf(
  what: 'player' | 'chunk',
  {
    acceptUpToVersion,
    identityComponent,
    session,
    version,
  }: Pick<SaveDescription<unknown>, PassedOn | 'session'>,
): SessionTuning & Pick<SessionOptions<unknown>, PassedOn> {
  return withDefaults(what === 'player', { ...session, acceptUpToVersion, identityComponent, version })
}

/** @throws ConfigError, InvalidArgumentError */
export function checkDescription(what: 'player' | 'chunk', description: SaveDescription<unknown>): void {
  if (typeof description?.create !== 'function')
    throw new ConfigError(
      `${what}: a description expected, such as { create: () => ({ bag: {} }), inventory: (state) => state.bag }`,
    )
  requireKnownOptions(what, description, DESCRIPTION_FIELDS)
  const { deliverTo, inventories, inventory } = description
  if (typeof (inventory ?? inventories) !== 'function' || (inventory && inventories))
    throw new ConfigError(
      `${what}: give either inventory, which returns the items of a state, or inventories, which returns several by name`,
    )
  if (deliverTo !== undefined && (typeof deliverTo !== 'function' || !inventories))
    throw new ConfigError(
      `${what}: deliverTo must be a function that chooses among the inventories, such as () => ['bag']`,
    )
  const { store } = description
  if (store !== undefined && typeof store !== 'string' && typeof store?.of !== 'function')
    throw new ConfigError(
      `${what}: store must be the name of a table or folder, or the store of all saves; customSaves() makes one of your own database (docs/guide/save-stores.md)`,
    )
  checkTuning(what, description)
}

/** Options that every load would refuse are refused at the start, before a player meets them. */
function checkTuning(what: 'player' | 'chunk', description: SaveDescription<unknown>): void {
  requireKnownOptions(`${what}.session`, description.session ?? {}, SESSION_TUNING)
  const store = { read: () => undefined, write: () => undefined, comparesAndSwaps: true }
  try {
    checkSaveOptions(what === 'player' ? { player: what } : { world: what }, {
      ...store,
      ...plainInventory({}),
      ...tuningOf(what, description),
    })
  } catch (cause) {
    if (!(cause instanceof InvalidArgumentError)) throw cause
    throw new ConfigError(cause.message.replace('saves.open', what), { cause })
  }
}
