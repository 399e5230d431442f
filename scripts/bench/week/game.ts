import { addItems, type Items } from '../../../src/chaos/core/history/plays.js'
import { logIn, RECOMMENDED } from '../../../src/chaos/players/log-in.js'
import { type MeshNode, memorySaves, type SaveSession } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { OpenOffline } from '../../../src/saves/offline/offline-reconciler.js'
import type { Servers } from './servers.js'

/** Long enough for a session to reconcile what a take-over has left for later. */
const RECONCILE_MS = 10_000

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

  constructor(readonly servers: Servers) {
    if (!servers.hasOptions) return
    servers.onStarted = (node) =>
      coreOf(node).saves.reconciler.lend(async (scope, options) => {
        const player = 'player' in scope ? scope.player : scope.world
        return (await this.open(player, node, options)).session
      })
  }

  register(player: string, kit: Items): void {
    this.kits.set(player, kit)
    for (const [kind, amount] of Object.entries(kit)) addItems(this.created, kind, amount)
  }

  stock(server: string, storage: string, kind: string, amount: number): void {
    this.servers.node(server).storage(storage).deposit(kind, amount)
    this.stocked.add(storage)
    addItems(this.created, kind, amount)
  }

  async logIn(player: string, server: string): Promise<{ items: Items; session: SaveSession }> {
    return this.open(player, this.servers.node(server))
  }

  private async open(player: string, node: MeshNode, options?: Parameters<OpenOffline>[1]) {
    const server = node.identity.serverId
    const { cutFromStore, hasOptions } = this.servers
    const reachStore = () => {
      if (cutFromStore.has(server)) throw new Error('the database is out of reach')
      return this.saves.of(player)
    }
    const { session, state } = await logIn(node, player, {
      comparesAndSwaps: true,
      read: (context) => reachStore().read(context),
      write: (save, context) => reachStore().write(save, context),
      kit: this.kits.get(player),
      tuning: { ...(hasOptions ? RECOMMENDED : { takeOverAfterMs: undefined }), ...options },
    })
    return { items: state.items, session }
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
    for (const [kind, amount] of Object.entries(this.created)) addItems(surplus, kind, -amount)
    for (const { items } of [...players, clerk])
      for (const [kind, amount] of Object.entries(items)) addItems(surplus, kind, amount)
    const debts = players.flatMap(({ session }) => session.debts)
    for (const { amount, text } of debts) addItems(surplus, text, Number(amount))
    for (const id of new Set([...this.stocked, ...this.visited])) {
      for (const { item, quantity } of node.storage(id).items()) {
        addItems(surplus, item, Number(quantity))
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

function sumOfPositive(amounts: readonly number[]): number {
  return amounts.reduce((sum, amount) => sum + Math.max(0, amount), 0)
}
