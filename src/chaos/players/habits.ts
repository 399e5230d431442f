/** What the players of the demo, of chaos runs and of `bench week` own and like to do. */
import type { SeededRandom } from '../../base/util/seeded-random.js'
import type { Receipt } from '../../items/storage/receipt.js'
import type { SaveSession } from '../../saves/session/save-session.js'
import { type Items, PLAYER_ITEMS } from '../core/history/plays.js'

export const WARE = `${PLAYER_ITEMS}ware`
export const COIN = `${PLAYER_ITEMS}coin`
export const SHOP = 'shop'
export const TILL = 'till'
export const SHOP_STOCK = 100_000
export const PRICE = 5
const GUILDS = 5

/** A storage, and the kinds of item that players keep in it. */
export interface Place {
  readonly storage: string
  readonly kinds: readonly string[]
}

/** A player, who has a vault, shares the chest of a guild, and gets the kit at the first login. */
export interface Character {
  readonly name: string
  readonly vault: Place
  readonly guild: Place
  readonly kit: Items
}

export type Wish =
  | { readonly kind: 'trade' }
  | {
      readonly kind: 'insert' | 'take'
      readonly storage: string
      readonly item: string
      readonly amount: number
    }

export function characterOf(name: string, index: number): Character {
  const vault = placeOf(name)
  const guild = placeOf(`guild${index % GUILDS}`)
  const stacks = [...vault.kinds, ...guild.kinds].map((kind) => [kind, 256])
  return { name, vault, guild, kit: { [COIN]: 2_000, ...Object.fromEntries(stacks) } }
}

export function chooseMove(random: SeededRandom, { vault, guild }: Pick<Character, 'vault' | 'guild'>): Wish {
  if (random.chance(1 / 6)) return { kind: 'trade' }
  const { storage, kinds } = random.chance(0.6) ? vault : guild
  const item = random.pick(kinds)
  const amount = random.integer(1, 64)
  return { kind: random.chance(0.5) ? 'insert' : 'take', storage, item, amount }
}

/** Buys one ware in the shop, and pays into the till. */
export function buy(session: SaveSession): Promise<Receipt> {
  return session.storage(SHOP).trade([
    { item: COIN, insert: PRICE, storage: TILL },
    { item: WARE, take: 1 },
  ])
}

/** Each owner has kinds of its own, so that one's loss seldom hides another's gain. */
function placeOf(owner: string): Place {
  return { storage: `vault:${owner}`, kinds: [0, 1, 2].map((index) => `${PLAYER_ITEMS}${owner}_${index}`) }
}
