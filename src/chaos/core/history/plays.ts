/** The lines of a history that tell what players did in their sessions, and what they have at the end. */

/** The namespace of the items that players own. The other clients leave them alone. */
export const PLAYER_ITEMS = 'game:'

/** Amounts by item. */
export type Items = Record<string, number>

export function addItems(items: Items, item: string, amount: number): void {
  items[item] = (items[item] ?? 0) + amount
}

/** Part of each save, from which the judge learns which gifts the save contains. */
export interface SavePoint {
  /** The id of the login whose session wrote the save. */
  readonly login: string
  /** The number of the last gift that the player gave or got in that session, or 0. */
  readonly gift: number
  /** On a disposable server, the save contains the moves of that session which had ended by this time. */
  readonly movedAt?: number
}

interface Attempt {
  /** Unique in the run, such as `s2-play-17`. */
  readonly id: string
  readonly server: string
  readonly start: number
  readonly end?: number
  readonly outcome: 'ok' | 'failed' | 'unknown'
  readonly error?: string
}

/** A login, and the session that it began. */
export interface Login extends Attempt {
  readonly type: 'login'
  readonly player: string
  /** When the game got the save, and which one that was. A first login has none. */
  readonly loadedAt?: number
  readonly loaded?: SavePoint
  /** The servers that had yet to reconcile the save, because it was taken over from them. */
  readonly awaited?: readonly string[]
  /** Whether the save could not be reconciled, and was loaded as it is. */
  readonly accepted?: boolean
  /** When the session reported that its last save is stored. */
  readonly savedAt?: number
}

/** A move between an inventory and storages. */
export interface Move extends Attempt {
  readonly type: 'insert' | 'take' | 'trade'
  /** The id of the login. */
  readonly login: string
  readonly storage: string
  /** The most that it can move, by item. */
  readonly asked: Items
  readonly moved?: number
  /** Why a take moved fewer. */
  readonly shortfall?: string
  /** The script has put these items away, and expects all of them back now. */
  readonly isDue?: boolean
  /** The storage has been full since before the first login. */
  readonly isFull?: boolean
  /** For such a storage, the server's standing when the player opened it. */
  readonly standing?: string
  /** Whether its page or the take called it empty, without saying that the server is loading. */
  readonly toldEmpty?: boolean
}

/** Items go from hand to hand on one server. No storage is involved, so only the two saves record it. */
export interface Gift extends Attempt {
  readonly type: 'gift'
  /** It grows with each gift of a server. */
  readonly number: number
  /** The ids of the two players' logins. */
  readonly from: string
  readonly to: string
  readonly item: string
  readonly amount: number
  /** Whether it was made inside `together`, so that not even a crash may leave it in only one save. */
  readonly isDeal?: boolean
}

export type Play = Login | Move | Gift

export const PLAYS: readonly string[] = ['login', 'insert', 'take', 'trade', 'gift'] satisfies Play['type'][]

/** What a player has after all faults have ended. It is missing if the player could not log in. */
export interface Inventory {
  readonly type: 'inventory'
  readonly player: string
  /** The id of the login that loaded it. */
  readonly login: string
  readonly items: Items
  /** Negative for what the player owes. */
  readonly debts: Items
  /** The servers that have still not reconciled the save. */
  readonly awaited: readonly string[]
}

/** The harness killed a server's process without warning. */
export interface Crash {
  readonly type: 'crash'
  readonly server: string
  readonly at: number
}

export interface PlayerFacts {
  readonly names: readonly string[]
  /** Where their saves are: `folder`, `postgres` or `mariadb`. */
  readonly saves: string
  /** All items that have entered the game: the players' kits, the stock of the shop and the old vaults. */
  readonly created: Items
  /** The chunk with hoppers, if the run has one. It has an inventory under this name. */
  readonly chunk?: string
  /** How long a silent server keeps a save. After that, the game has chosen to treat it as crashed. */
  readonly silentMs: number
  /** How long a player who cannot be saved stays on a server whose disk is full. */
  readonly unsavedStayMs?: number
}
