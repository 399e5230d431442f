// The game of docs/guide/existing-game.md, which had slots, numeric ids, a class for its players and saves of its own.
import { addAbortListener } from 'node:events'
import {
  type GameServer,
  type LoggedIn,
  type SaveDescription,
  type SlotMapping,
  slotContainer,
} from 'silo-mesh/server'

export const [COIN, SWORD, BOOTS] = [10, 70, 71]
const [HAND, FEET] = [1, 2]
const ITEMS: Record<number, { maxStack: number; wornAt?: number }> = {
  [COIN]: { maxStack: 1_000 },
  [SWORD]: { maxStack: 1, wornAt: HAND },
  [BOOTS]: { maxStack: 1, wornAt: FEET },
}
/** A character stays in the world for so long after its connection has ended. */
const LINGER_MS = 3_000

type Slot = { id: number; count: number }
type Slots = (Slot | null)[]
type Account = { xp: number; bag: Slots; bank: Slots; worn?: Slots; offer?: Slots }
type User = LoggedIn<Player>

export interface World {
  readonly server: GameServer<Player>
  /** Those who can act, and be attacked. */
  readonly characters: Set<User>
  /** The game's timer. */
  sleep(ms: number): Promise<void>
}

interface Connection {
  readonly closed: AbortSignal
  kick(reason: string): void
  sendSlots(): void
}

// These stand for the game's tables. Like many databases, the first ignores case and trailing spaces.
const keysByName = new Map(Object.entries({ ann: '1', bob: '2', cat: '3', dan: '4' }))
export const oldAccounts = new Map<string, Account>([
  ['1', { xp: 7, bag: [{ id: SWORD, count: 1 }], bank: [{ id: COIN, count: 500 }] }],
  ['2', { xp: 1, bag: [{ id: COIN, count: 80 }], bank: [], worn: [null, null, { id: BOOTS, count: 1 }] }],
  ['guild/wolves', { xp: 0, bag: [], bank: [{ id: COIN, count: 9 }] }],
])
const readOldAccount = async (key: string) => oldAccounts.get(key)
const newAccount = (): Account => ({ xp: 0, bag: [{ id: COIN, count: 25 }], bank: [] })

export async function accountKeyOf(typedName: string) {
  const key = keysByName.get(typedName.trimEnd().toLowerCase())
  if (key === undefined) throw new Error('there is no such account')
  return key
}

export class Player {
  xp
  bag
  bank
  worn
  /** The player's side of a trade's window. */
  offer
  constructor(account: Account) {
    this.xp = account.xp
    this.bag = account.bag
    this.bank = account.bank
    this.worn = account.worn ?? []
    this.offer = account.offer ?? []
  }
  /** What does not fit into the bag goes to the bank. */
  receive(slots: Slots) {
    for (const slot of slots.filter(Boolean)) {
      const free = [...this.bag, null].indexOf(null)
      if (free < SLOTS.size) this.bag[free] = slot
      else this.bank.push(slot)
    }
  }
  toJSON(): Account {
    return { xp: this.xp, bag: this.bag, bank: this.bank, worn: this.worn, offer: this.offer }
  }
}

const itemOf = (id: number) => `game:${id}`
const idOf = (item: string) => Number(item.slice('game:'.length))
const SLOTS: SlotMapping<Slot> = {
  size: 30,
  read: ({ id, count }) => ({ item: itemOf(id), amount: count }),
  make: (item, count) => ({ id: idOf(item.id), count }),
  stackSize: ({ id }) => ITEMS[id]?.maxStack ?? 0,
}
const WORN: SlotMapping<Slot> = { ...SLOTS, size: 3, accepts: ({ id }, index) => ITEMS[id]?.wornAt === index }

export const player: SaveDescription<Player> = {
  version: 1,
  create: async (key) => new Player((await readOldAccount(key)) ?? newAccount()),
  revive: (saved) => new Player(saved),
  inventories: ({ bag, bank, worn, offer }) => ({
    bag: slotContainer(bag, SLOTS),
    bank: slotContainer(bank, { ...SLOTS, size: Infinity }),
    worn: slotContainer(worn, WORN),
    offer: slotContainer(offer, SLOTS),
  }),
  deliverTo: (_player, _item, origin) => (origin === 'worn' ? ['worn', 'bag', 'bank'] : ['bag', 'bank']),
}

export async function logIn(world: World, typedName: string, connection: Connection) {
  const character = new AbortController()
  const user = await world.server.logIn(await accountKeyOf(typedName), {
    signal: character.signal,
    refuseOnline: true,
    onEnded: ({ message }) => connection.kick(message),
    onInventoryChanged: () => connection.sendSlots(),
  })
  user.state.receive(user.state.offer.splice(0)) // The save may be from the middle of a trade.
  world.characters.add(user)
  addAbortListener(user.session.signal, () => world.characters.delete(user))
  addAbortListener(connection.closed, () => world.sleep(LINGER_MS).then(() => character.abort()))
  return user
}

export function sendMail({ session }: User, toKey: string, id: number, count: number) {
  return session.storage(`mailbox:${toKey}`, { by: 'bag' }).insert(itemOf(id), count)
}

export async function collectMail({ session }: User, key: string) {
  const mailbox = session.storage(`mailbox:${key}`, { by: 'bank' })
  for (const { item } of [...mailbox.items()]) await mailbox.take(item, Infinity, { timeoutMs: 500 })
}

export function openBank({ session }: User, storage: string) {
  const bank = session.storage(storage, { by: 'bag' })
  return {
    list: () => [...bank.items()].map(({ item, quantity }) => ({ id: idOf(item), count: Number(quantity) })),
    deposit: (id: number, count: number) => bank.insert(itemOf(id), count),
    withdraw: (id: number, count: number) => bank.take(itemOf(id), count, { timeoutMs: 500 }),
  }
}

export function importBank({ session }: User, key: string) {
  if (session.awaitedServers.length > 0) return // A crashed server may have begun the import.
  session.storage(`bank:${key}`, { by: 'bank' }).insertAll()
}

export async function importGuild(server: GameServer<Player>, key: string) {
  const guild = await server.logIn(key)
  importBank(guild, key)
  await guild.session.close()
}

/** The game's own trade. */
function completeTrade(one: Player, other: Player) {
  one.receive(other.offer.splice(0))
  other.receive(one.offer.splice(0))
}

export async function trade(server: GameServer, one: User, other: User) {
  server.together([one.session, other.session], () => completeTrade(one.state, other.state))
  await one.session.save() // Close the trade's window now.
}
