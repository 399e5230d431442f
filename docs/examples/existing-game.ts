// The game of docs/guide/existing-game.md, which had slots, numeric ids, a class for its players and saves of its own.
import { log } from 'node:console'
import {
  type LoadOptions,
  type LoggedIn,
  type SlotMapping,
  slotContainer,
  startServer,
} from 'silo-mesh/server'

const [COIN, SWORD] = [10, 70]
const ITEMS: Record<number, { maxStack: number }> = { [COIN]: { maxStack: 1_000 }, [SWORD]: { maxStack: 1 } }

type Slot = { id: number; count: number }
type Account = { xp: number; bag: (Slot | null)[]; cursor?: (Slot | null)[]; bank: (Slot | null)[] }

const accounts = new Map<string, Account>([
  ['ann', { xp: 7, bag: [{ id: SWORD, count: 1 }], bank: [{ id: COIN, count: 500 }] }],
  ['bob', { xp: 1, bag: [null, { id: COIN, count: 80 }], bank: [] }],
  ['guild/wolves', { xp: 0, bag: [], bank: [{ id: COIN, count: 9 }] }],
])
const readOldAccount = async (name: string) => accounts.get(name)
const newAccount = (): Account => ({ xp: 0, bag: [{ id: COIN, count: 25 }], bank: [] })

class Player {
  xp
  bag
  cursor
  bank
  constructor(account: Account) {
    this.xp = account.xp
    this.bag = account.bag
    this.cursor = account.cursor ?? []
    this.bank = account.bank
  }
  toJSON(): Account {
    return { xp: this.xp, bag: this.bag, cursor: this.cursor, bank: this.bank }
  }
}

const connection = { closed: new AbortController().signal, kick: (reason: string) => log('kicked:', reason) }

const itemOf = (id: number) => `game:${id}`
const idOf = (item: string) => Number(item.slice('game:'.length))
const SLOTS: SlotMapping<Slot> = {
  size: 30,
  read: ({ id, count }) => ({ item: itemOf(id), amount: count }),
  make: (item, count) => ({ id: idOf(item.id), count }),
  stackSize: ({ id }) => ITEMS[id]?.maxStack ?? 0,
}

const server = await startServer({
  defaults: '0.9',
  player: {
    create: async (name) => new Player((await readOldAccount(name)) ?? newAccount()),
    revive: (saved) => new Player(saved),
    inventories: (player) => ({
      bag: slotContainer(player.bag, SLOTS),
      cursor: slotContainer(player.cursor, { ...SLOTS, size: 1 }),
      oldBank: slotContainer(player.bank, SLOTS),
    }),
  },
})

async function load(id: string, options?: LoadOptions) {
  const user = await server.logIn(id, options) // Its `state` is the Player.
  if (user.session.awaitedServers.length > 0) return user // A crashed server may have begun the import.
  const bank = user.session.storage(`bank:${id}`, { by: 'oldBank' })
  for (const slot of [...user.state.bank]) if (slot) bank.insert(SLOTS.read(slot).item, slot.count)
  return user
}

// When the signal fires, the player is saved and logged out.
const logIn = (name: string) =>
  load(name, { signal: connection.closed, onEnded: ({ message }) => connection.kick(message) })

function openBank({ session }: LoggedIn<Player>, storage: string) {
  const bank = session.storage(storage, { by: 'bag' })
  return {
    list: () => [...bank.items()].map(({ item, quantity }) => ({ id: idOf(item), count: Number(quantity) })),
    deposit: (id: number, count: number) => bank.insert(itemOf(id), count),
    withdraw: (id: number, count: number) => bank.take(itemOf(id), count, { timeoutMs: 500 }),
  }
}

await (await load('guild/wolves')).session.close()

/** The game's own trade, here of the first player's first slot for the other's second. */
function completeTrade(one: Player, other: Player) {
  ;[one.bag[0], other.bag[1]] = [other.bag[1]!, one.bag[0]!]
}

const [ann, bob] = [await logIn('ann'), await logIn('bob')]

server.together([ann.session, bob.session], () => completeTrade(ann.state, bob.state))
await ann.session.save() // Close the trade's window now.

await openBank(ann, 'bank:ann').withdraw(COIN, 100)
openBank(ann, 'bank:guild/wolves').deposit(COIN, 30)
const again = await logIn('ann')
log('bag:', again.state.bag, 'bank:', openBank(again, 'bank:ann').list())
log('guild:', openBank(bob, 'bank:guild/wolves').list())
await server.stop()
