/** What an author tells `testGame` about a game. */

import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { GameServer, LoggedIn } from '../../server/game-server.js'
import type { ServerOptions } from '../../server/settings.js'

/** Amounts by item, such as `{ 'game:coin': 5 }`. */
export type GameCounts = Readonly<Record<string, number>>

/** What `testGame` does to a game. A 'switch' takes a player to another server, and a 'second login' leaves the first connection open. */
export type GameFault =
  | 'crash'
  | 'power cut'
  | 'restart'
  | 'freeze'
  | 'partition'
  | 'database outage'
  | 'outage and crash'
  | 'logout'
  | 'switch'
  | 'second login'
  | 'full disk'
  | 'stalled disk'

export const GAME_FAULTS: readonly GameFault[] = [
  'crash',
  'power cut',
  'restart',
  'freeze',
  'partition',
  'database outage',
  'outage and crash',
  'logout',
  'switch',
  'second login',
  'full disk',
  'stalled disk',
]

/** One run of one server. */
export interface GameHost<Player, Chunk, Shared> {
  /** As `startServer` returns it. */
  readonly server: GameServer<Player, Chunk>
  /** 's1', 's2' and so on. */
  readonly serverId: string
  /** The index of its description among `builds`, or 0. */
  readonly build: number
  /** What the test's `shared` has returned for this seed. */
  readonly shared: Shared
  /** The names of all players. */
  readonly players: readonly string[]
  /**
   * The game's timer. It runs in virtual time, waits while the server is frozen, and never fires after a crash.
   * A seed lasts about 15 seconds, and a longer sleep never ends. The items are counted around each tick that follows
   * a sleep, so let one loop tick all chunks of a server.
   */
  sleep(ms: number): Promise<void>
  /** The game's clock, in place of `Date.now`. It gives the virtual time, in milliseconds since the Unix epoch. */
  now(): number
  /**
   * Declares items that the game has just made in a player or chunk, or destroyed with negative amounts. Call it in the tick of the
   * change, so that a crash takes back both or neither. With `once`, a second declaration of that key for the save counts for nothing,
   * which exposes a reward that is given twice. Such a reward is exempt from the rule of `worth`, and so is a `gift`, such as loot.
   *
   * Do not declare packing and unpacking. The contents of a box count if they stand in its data under a name such as
   * `container`, and each has an `id` or `item`. Other data is not counted, so a dupe in `wallet{gold:5}` needs a
   * `check`.
   */
  made(
    owner: Pick<LoggedIn<unknown>, 'state'>,
    items: GameCounts,
    options?: { readonly once?: string; readonly gift?: boolean },
  ): void
  /** A random whole number, with both limits included. The same seed gives the same numbers. */
  int(least: number, most: number): number
  /** A random element. If there is none, the action ends here. */
  pick<Value>(values: Iterable<Value>): Value
}

/** A player connects to a server. */
export interface GameLogin<Player, Chunk, App, Shared> extends GameHost<Player, Chunk, Shared> {
  /** What the test's `boot` has returned for this run of the server. */
  readonly app: App
  /** One of `players`. */
  readonly name: string
  /** Fires when the connection ends. */
  readonly signal: AbortSignal
  /** Ends the connection. */
  kick(): void
}

/** A connected player acts. */
export interface GameTurn<Player, Chunk, App, Shared, User> extends GameLogin<Player, Chunk, App, Shared> {
  /** What the login has returned. */
  readonly me: User
  /** Another player on this server. If there is none, reading this ends the action. */
  readonly other: User
  /** A player on this server whom a client may name, and so sometimes `me`. */
  readonly anyone: User
  /**
   * An amount as a client may send it. Three in four are whole numbers from 1 to `most`. The others are zero, negative, fractional,
   * huge or NaN, and an InvalidArgumentError then counts as a refusal.
   */
  amount(most: number): number
  /**
   * Fills the inventories of a player or chunk with an item until little or nothing more fits, and declares that as a gift. `by` chooses
   * one of several inventories. Only those with slots or a `spaceFor` have a limit.
   */
  fill(owner: Pick<LoggedIn<unknown>, 'state'>, item: string, options?: { readonly by?: string }): void
}

/** Where the items are once all faults have healed and everybody has left. Items are named as `countAs` says. */
export interface GameHoldings {
  /** The players' stored saves, by id. */
  readonly players: Readonly<Record<string, CountedSave>>
  /** The chunks' stored saves, by id. */
  readonly chunks: Readonly<Record<string, CountedSave>>
  /** The storages that hold something, by id, or by `world/id` for those of a world. */
  readonly storages: Readonly<Record<string, GameCounts>>
}

/** The end of a seed. */
export interface GameOutcome<Shared> extends GameHoldings {
  /** A server with the newest build, for work that needs all servers running and nobody online, such as a wipe. */
  readonly server: GameServer
  /** Closes all sessions, and says where the items are after such work. Only `check` judges that. */
  recount(): Promise<GameHoldings>
  /** What the test's `shared` has returned for this seed. */
  readonly shared: Shared
}

/** A stored save at the end of a seed. */
export interface CountedSave {
  /** The state as JSON holds it. */
  readonly state: unknown
  /** What its inventories hold. */
  readonly items: GameCounts
  /** What it is still owed, or with a negative amount what it owes. */
  readonly debts: GameCounts
}

/** The options of `testGame()`. */
export interface GameTest<
  Player = unknown,
  Chunk = unknown,
  App = undefined,
  Shared = undefined,
  User extends LoggedIn<Player> = LoggedIn<Player>,
> {
  /** What the game passes to `startServer`. The test replaces its names, addresses, directories and stores. */
  readonly game?: ServerOptions<Player, Chunk>
  /** In place of `game`, the builds that run side by side in a rolling update, oldest first. */
  readonly builds?: readonly ServerOptions<Player, Chunk>[]
  /** Makes what stands for the game's own tables in one seed. All servers share it, and it outlives their crashes. */
  shared?(): Shared
  /** Counts the items in those tables, if they hold any. It is called around each action and tick, and must change nothing. */
  itemsIn?(shared: Shared): GameCounts
  /** Builds a server's own state at each of its starts. If silo-mesh refuses a call of it, the server is started again. */
  boot?(host: GameHost<Player, Chunk, Shared>): App | Promise<App>
  /** The game's own login. The default is `server.logIn(name, { signal, onEnded: kick })`. */
  logIn?(login: GameLogin<Player, Chunk, App, Shared>): Promise<User>
  /**
   * What players can do, by name. Actions overlap, and some are double clicks. Throwing anything but a refusal of
   * silo-mesh fails the test.
   * An action that only leaves work for a tick counts as effective if a few seeds end differently without it.
   */
  readonly actions: Readonly<Record<string, (turn: GameTurn<Player, Chunk, App, Shared, User>) => unknown>>
  /**
   * Throws if the outcome of a seed breaks a rule of the game, such as that no goods are stranded.
   * Whatever `create` returns after a deletion counts as a rightful kit, so rule out a second import here.
   */
  check?(outcome: GameOutcome<Shared>): unknown
  /** What the storages hold at first, by their ids. */
  readonly stock?: Readonly<Record<string, GameCounts>>
  /** The name under which an item is counted. The default is its id, so wear does not make another item. */
  countAs?(item: PreparedItem): string
  /**
   * The fields of saves that hold no items or money, such as `['xp', 'position']`. A name matches at any depth, and may be a path with dots.
   * A component of an item's data that is named here is not counted as the contents of a box.
   */
  readonly notItems?: readonly string[]
  /**
   * What each item is worth, such as `{ coin: 1, sword: 10 }`. An action or a tick then fails if it declares more worth than it uses up, so
   * that no round of buying, crafting and selling makes a profit. Other items are worth nothing.
   * Choose each worth between the prices at which shops buy and sell the item, and let no product be worth more than
   * its ingredients. Declare both sides of an exchange in one action or tick, the payment first. A shop whose stock
   * and till are storages declares nothing, so assert in `check` that it has not become poorer.
   */
  readonly worth?: GameCounts
  /** Fails a seed that ends with items for which a save is in debt. By default a debt balances them. */
  readonly forbidDebts?: boolean
  /** Lets an inventory end with a negative amount, for a game that gives credit. By default that fails the seed. */
  readonly allowOverdrafts?: boolean
  /** The players' names. Each stands for one save. Default: ann, bob, cat and dan. */
  readonly players?: readonly string[]
  /** Default 2, or the number of builds if that is higher. */
  readonly servers?: number
  /** Default: all of them. */
  readonly faults?: readonly GameFault[]
  /** How many seeds are played. Default 100, or 1 with `seed`. */
  readonly seeds?: number
  /** The first seed. Default 1. */
  readonly seed?: number
  /** The actions and faults in each seed. Default 200, and at most a million. */
  readonly steps?: number
  /** How long the game's timers run on after the last connection has ended. Default 1,000. */
  readonly settleMs?: number
  /** How often a failing seed may be played again to shorten its story. Default 150. */
  readonly shrinkRuns?: number
  /** Is called after each run. By default a line goes to standard error every five seconds. */
  onProgress?(text: string): void
  /** Ends the test after the run that is under way, with AbortedError. */
  readonly signal?: AbortSignal
}

/** What a game that has passed `testGame()` went through. */
export interface GameTestReport {
  /** The number of seeds. */
  readonly seeds: number
  /** How often each action was seen to move counted items, or to change a save. */
  readonly actions: Readonly<Record<string, number>>
  /** How often each fault struck. */
  readonly faults: Readonly<Partial<Record<GameFault, number>>>
}
