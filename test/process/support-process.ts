/** A game server with saves in PostgreSQL, whose players do what the parent process asks. */
import pg from 'pg'
import { serveAdmin } from '../../src/admin.js'
import { type ItemCounts, MeshNode, postgresSaves } from '../../src/index.js'
import { serveParent } from '../../src/platform/serve-parent.js'
import { gameOn } from '../desk/game.js'
import { RAFT, SECRET } from '../node/loopback-mesh.js'

export interface Arguments {
  readonly serverId: string
  readonly dataDir: string
  readonly peers: readonly string[]
  readonly url: string
  readonly table: string
}

export type Act =
  | readonly ['insert' | 'take', item: string, amount: number, storage: string]
  /** The items appear in the inventory or leave it outside storages. */
  | readonly ['pick-up' | 'drop', item: string, amount: number]

const { table, url, ...options } = JSON.parse(process.argv[2]!) as Arguments
const pool = new pg.Pool({ connectionString: url, max: 4 })
const node = await MeshNode.start({
  ...options,
  clusterId: 'test',
  secret: SECRET,
  listen: { host: '127.0.0.1', port: 0 },
  found: options.peers.length === 0,
  raft: { ...RAFT, electionMs: 2_000 },
  ledger: {},
})
const game = gameOn(
  node,
  postgresSaves(pool, table, { keepEarlier: {} }),
  {},
  { identityComponent: 'serial' },
)
await serveAdmin(node, { saves: game.saves })

const handlers = {
  ready: () => node.ready.then(() => node.address),
  /** Logs in, plays and logs out. */
  async visit({ acts, kit, player }: { player: string; kit?: ItemCounts; acts: readonly Act[] }) {
    const { items, session } = await game.logIn(player, kit)
    for (const [verb, item, amount, storage] of acts) {
      if (verb === 'insert') session.storage(storage).insert(item, amount)
      else if (verb === 'take') await session.storage(storage).take(item, amount, { timeoutMs: 60_000 })
      else items[item] = (items[item] ?? 0) + (verb === 'drop' ? -amount : amount)
    }
    await session.close()
    await node.flush('STRONG', { timeoutMs: 60_000 })
  },
  async storages() {
    const contents: Record<string, ItemCounts> = {}
    for (const { id } of node.storageIds()) {
      const items = await node.storage(id).readItems({ level: 'STRONG', timeoutMs: 60_000 })
      contents[id] = Object.fromEntries(items.map(({ item, quantity }) => [item, Number(quantity)]))
    }
    return contents
  },
}
export type Handlers = typeof handlers

serveParent(handlers, () => node.stop().then(() => pool.end()))
