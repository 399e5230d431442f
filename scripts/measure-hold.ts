/**
 * Measures how long `backup create --saves` holds the moves of 500 players, beside 100,000 saves. The argument is `folder`, or
 * the URL of a PostgreSQL or MariaDB server without a password, on which it makes and drops a database. A keeper and two game
 * servers share this process, and every player's save has changed when a hold begins.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { serveAdmin } from '../src/admin.js'
import { createDatabase, openMariadb, openPostgres } from '../src/chaos/players/database-pools.js'
import {
  folderSaves,
  MeshNode,
  mariadbSaves,
  OverloadedError,
  PLAYER_OPTIONS,
  plainInventory,
  postgresSaves,
  SaveOverdueError,
  type SaveStores,
} from '../src/index.js'
import { runOwnCommand } from '../src/platform/own-command.js'

const PLAYERS = 500
const SAVES = 100_000
const BACKUPS = 3
const MOVE_EVERY_MS = 5_000
const KIT = Object.fromEntries(Array.from({ length: 36 }, (_, slot) => [`minecraft:item_${slot}`, 1_000]))
const STATE = JSON.stringify(KIT)
const directory = mkdtempSync(join(tmpdir(), 'silo-mesh-hold-'))

interface Place {
  readonly flag: string
  readonly stores: SaveStores
  close(): Promise<unknown>
}

function inFolder(): Place {
  const flag = join(directory, 'saves')
  for (let number = 0; number < SAVES; number++) {
    const slot = join(flag, `offline${number}-${randomBytes(16).toString('hex')}`)
    mkdirSync(slot, { recursive: true })
    writeFileSync(join(slot, 'save.json'), `{"mark":null,"state":${STATE}}`)
  }
  return { flag, stores: folderSaves(flag), close: () => Promise.resolve() }
}

async function inDatabase(server: string): Promise<Place> {
  const type = server.startsWith('postgres') ? 'postgres' : 'mariadb'
  const name = `hold_${randomBytes(4).toString('hex')}`
  const flag = await createDatabase(type, server, name)
  const connect = (url: string) => (type === 'postgres' ? openPostgres(url) : openMariadb(url))
  const pool: { query(text: string): Promise<unknown>; end(): Promise<void> } = await connect(flag)
  const stores = (type === 'postgres' ? postgresSaves : mariadbSaves)(pool as never, 'saves')
  await stores.of('first').write({ state: KIT, mark: 'closed' }, { replaces: null })
  const numbers = type === 'postgres' ? `generate_series(1, ${SAVES}) AS seq` : `seq_1_to_${SAVES}`
  await pool.query(
    `INSERT INTO saves (id, mark, state) SELECT CONCAT('offline', seq), mark, state FROM saves, ${numbers}`,
  )
  const close = async () => {
    await pool.end()
    const other: typeof pool = await connect(server)
    await other.query(`DROP DATABASE ${name}`).finally(() => other.end())
  }
  return { flag, stores, close }
}

async function play(node: MeshNode, stores: SaveStores, player: string): Promise<void> {
  const items: Record<string, number> = { ...KIT }
  const options = { ...stores.of(player), ...PLAYER_OPTIONS, ...plainInventory(items), timeoutMs: 120_000 }
  const session = await node.saves.open({ player }, options)
  node.on('hold', () => {
    items['minecraft:item_1']! += 1
  })
  const keepMoving = async () => {
    for (await delay(Math.random() * MOVE_EVERY_MS); !session.signal.aborted; await delay(MOVE_EVERY_MS)) {
      try {
        session.storage(`vault:${player}`).insert('item_0', 1)
      } catch (error) {
        if (!(error instanceof OverloadedError || error instanceof SaveOverdueError)) throw error
      }
    }
  }
  void keepMoving()
}

const [where = 'folder'] = process.argv.slice(2)
const place = where === 'folder' ? inFolder() : await inDatabase(where)
const nodes: MeshNode[] = []
try {
  const common = { clusterId: 'hold', secret: randomBytes(32), listen: { host: '127.0.0.1', port: 0 } }
  const heldMs: number[] = []
  for (const serverId of ['keeper', 'game-1', 'game-2']) {
    const role = nodes[0] ? { peers: [nodes[0].address] } : { found: true, keeper: true }
    const node = await MeshNode.start({ ...common, ...role, serverId, dataDir: join(directory, serverId) })
    nodes.push(node)
    await node.ready
    node.on('hold', async ({ released }) => {
      const beganMs = performance.now()
      await released
      heldMs.push(performance.now() - beganMs)
    })
  }
  await serveAdmin(nodes[0]!)
  await Promise.all(
    Array.from({ length: PLAYERS }, (_, number) =>
      play(nodes[1 + (number % 2)]!, place.stores, `p${number}`),
    ),
  )
  await delay(MOVE_EVERY_MS)
  for (let backup = 0; backup < BACKUPS; backup++) {
    const [beganMs, path] = [performance.now(), join(directory, `backup-${backup}`)]
    const flags = ['--saves', place.flag, '--hold-ms', '60000', '--data-dir', join(directory, 'keeper')]
    await runOwnCommand(['backup', 'create', path, ...flags], new AbortController().signal).ended
    const seconds = ((performance.now() - beganMs) / 1_000).toFixed(1)
    const longest = Math.round(Math.max(...heldMs.splice(0)))
    console.log(
      `consistent; held for ${longest} ms; the command took ${seconds} s; load ${loadavg()[0]!.toFixed(1)}`,
    )
  }
} finally {
  for (const node of nodes.reverse()) await node.stop({ saveTimeoutMs: 120_000 })
  await place.close()
  rmSync(directory, { recursive: true, force: true })
}
