import {
  memorySaves,
  type PreparedItem,
  SaveOwnerRetiredError,
  type SaveSession,
  SaveUnverifiableError,
} from '../../../src/index.js'
import type { Servers } from './servers.js'

const TAKE_OVER_AFTER_MS = 2_000
/** Long enough for a session to reconcile what a take-over has left for later. */
const RECONCILE_MS = 10_000

export type Items = Record<string, number>

export interface Count {
  readonly items: number
  readonly doubled: number
  readonly lost: number
  /** What players owe at the end. It is part of the count, as negative items. */
  readonly owed: number
  /** What a storage in use shows at the end, but does not hand out. */
  readonly stuck: number
}

/** The plugin, with books of its own on every item that has entered the game. */
export class Game {
  /** The storages that players have used. */
  readonly visited = new Set<string>()
  private readonly saves = memorySaves()
  private readonly kits = new Map<string, Items>()
  private readonly stocked = new Set<string>()
  private readonly created: Items = {}

  constructor(readonly servers: Servers) {}

  register(player: string, kit: Items): void {
    this.kits.set(player, kit)
    for (const [kind, amount] of Object.entries(kit)) add(this.created, kind, amount)
  }

  stock(server: string, storage: string, kind: string, amount: number): void {
    this.servers.node(server).storage(storage).deposit(kind, amount)
    this.stocked.add(storage)
    add(this.created, kind, amount)
  }

  async logIn(
    player: string,
    server: string,
    accept?: string,
  ): Promise<{ items: Items; session: SaveSession }> {
    const { cutFromStore, hasOptions } = this.servers
    const items: Items = {}
    const reachStore = () => {
      if (cutFromStore.has(server)) throw new Error('the database is out of reach')
      return this.saves.of(player)
    }
    const move = ({ text }: PreparedItem, amount: number) => {
      add(items, text, amount)
      return Math.abs(amount)
    }
    try {
      const session = await this.servers.node(server).saves.open<Items>(
        { player },
        {
          comparesAndSwaps: true,
          read: (context) => reachStore().read(context),
          write: (save, context) => reachStore().write(save, context),
          ...(hasOptions && { takeOverAfterMs: TAKE_OVER_AFTER_MS }),
          autosaveMs: 5_000,
          inventory: {
            contents: () => Object.entries(items).map(([item, amount]) => ({ item, amount })),
            insert: move,
            extract: (item, most) => move(item, -Math.min(most, items[item.text] ?? 0)),
          },
          snapshot: () => items,
          apply: (saved) => Object.assign(items, saved ?? this.kits.get(player)),
          accept,
        },
      )
      return { items, session }
    } catch (error) {
      const canAccept = error instanceof SaveOwnerRetiredError || error instanceof SaveUnverifiableError
      if (accept !== undefined || !canAccept) throw error
      return this.logIn(player, server, error.mark)
    }
  }

  /** Loads every save, empties the storages that were used, reads the others, and compares each kind with the books. */
  async count(): Promise<Count> {
    const { mesh } = this.servers
    const node = this.servers.node('s1')
    const players = await mesh.passUntil(Promise.all([...this.kits.keys()].map((id) => this.logIn(id, 's1'))))
    await mesh.pass(RECONCILE_MS)
    const clerk = await mesh.passUntil(this.logIn('clerk', 's1'))
    for (const id of this.visited) {
      const storage = clerk.session.storage(id)
      const takes = [...node.storage(id).items()].map(({ item, quantity }) => storage.take(item, quantity))
      await mesh.passUntil(Promise.all(takes))
    }

    const surplus: Items = {}
    let stuck = 0
    for (const [kind, amount] of Object.entries(this.created)) add(surplus, kind, -amount)
    for (const { items } of [...players, clerk])
      for (const [kind, amount] of Object.entries(items)) add(surplus, kind, amount)
    const debts = players.flatMap(({ session }) => session.debts)
    for (const { amount, text } of debts) add(surplus, text, Number(amount))
    for (const id of new Set([...this.stocked, ...this.visited])) {
      for (const { item, quantity } of node.storage(id).items()) {
        add(surplus, item, Number(quantity))
        if (this.visited.has(id)) stuck += Number(quantity)
      }
    }
    return {
      items: sumOfPositive(Object.values(this.created)),
      doubled: sumOfPositive(Object.values(surplus)),
      lost: sumOfPositive(Object.values(surplus).map((amount) => -amount)),
      owed: sumOfPositive(debts.map(({ amount }) => -Number(amount))),
      stuck,
    }
  }
}

function add(items: Items, kind: string, amount: number): void {
  items[kind] = (items[kind] ?? 0) + amount
}

function sumOfPositive(amounts: readonly number[]): number {
  return amounts.reduce((sum, amount) => sum + Math.max(0, amount), 0)
}
