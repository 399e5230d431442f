import { setTimeout as sleep } from 'node:timers/promises'
import type { SaveEnvelope, SaveSession } from '../../../src/index.js'
import { type ServerOptions, startServer } from '../../../src/server.js'
import { sumOf } from '../busy-game.js'
import { type Game, ITEMS, KIT, type Move, newQuests, PRICE } from './game.js'

const REPLICATED_MS = 2_000
const create = () => ({ quests: newQuests(), bag: Object.fromEntries(ITEMS.map((item) => [item, KIT])) })

export type MeshSettings = Omit<ServerOptions, 'player' | 'chunk'>

export async function gameOnMesh(settings: MeshSettings): Promise<Game> {
  const server = await startServer({
    ...settings,
    player: { create, inventory: ({ bag }) => bag },
    control: false,
    logger: false,
    variables: {},
  })
  const { node } = server
  await node.ready
  const sessions = new Map<string, SaveSession>()
  const storageOf = ({ player, storage }: Move) => sessions.get(player)!.storage(storage)
  const insert = async (move: Move) => Number(storageOf(move).insert(move.item, move.amount).amount)
  return {
    logIn: async (player) => sessions.set(player, (await server.logIn(player)).session),
    logOut: (player) => sessions.get(player)!.close(),
    moves: {
      insert,
      insertSaved: (move) => insert(move).finally(() => sessions.get(move.player)!.save()),
      take: async (move) => Number((await storageOf(move).take(move.item, move.amount)).amount),
      async buy(move) {
        await storageOf(move).trade([
          { item: PRICE.item, insert: PRICE.amount, storage: PRICE.storage },
          { item: move.item, take: move.amount },
        ])
        return move.amount
      },
    },
    async stock(rows) {
      for (const { amount, item, storage } of rows) node.storage(storage).deposit(item, amount)
      await sleep(REPLICATED_MS)
      // As after any idle time, the keepers then hold all rights.
      if (settings.kind === 'game') await node.handOver()
    },
    async count(storages) {
      await sleep(REPLICATED_MS)
      let items = storages.reduce((sum, id) => sum + Number(node.storage(id).totals().items), 0)
      for await (const { save } of server.players.readAll())
        items += sumOf((save!.state as SaveEnvelope<ReturnType<typeof create>>).state.bag)
      return items
    },
  }
}
