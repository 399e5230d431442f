import { randomBytes } from 'node:crypto'

export const ITEMS = ['diamond', 'emerald', 'coal', 'iron_ingot', 'gold_ingot', 'stone'].map(
  (name) => `minecraft:${name}`,
)
/** A new player has so many of each item. */
export const KIT = 1_000
export const PRICE = { storage: 'till', item: ITEMS[1]!, amount: 5 } as const

export interface Stock {
  readonly storage: string
  readonly item: string
  readonly amount: number
}

export interface Move extends Stock {
  readonly player: string
}

/** One server of the game, on either system. */
export interface Game {
  logIn(player: string): Promise<unknown>
  logOut(player: string): Promise<unknown>
  /** Each resolves to the amount that has moved. */
  readonly moves: Readonly<Record<'insert' | 'insertSaved' | 'take' | 'buy', (move: Move) => Promise<number>>>
  stock(rows: readonly Stock[]): Promise<unknown>
  /** The items in all saves and in these storages. */
  count(storages: readonly string[]): Promise<number>
}

/** What a save has besides items. */
export const newQuests = (): string => randomBytes(1_000).toString('hex')
