import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import type { Test } from 'tap'
import type { ItemCounts } from '../../../src/index.js'
import { judge } from '../../../src/node/health/verdict.js'
import { coreOf } from '../../../src/node/internals.js'
import { type GameServer, type ServerOptions, startServer } from '../../../src/server.js'

const GEM = 'minecraft:gem'
type Bag = { bag: ItemCounts }
export const DESCRIPTION = { create: (): Bag => ({ bag: { [GEM]: 64 } }), inventory: ({ bag }: Bag) => bag }

let databases = 0

/** Real servers in this process. They stop before their databases are dropped. */
export function site(t: Test) {
  const root = mkdtempSync(join(tmpdir(), 'silo-site-'))
  const servers: GameServer<Bag, Bag>[] = []
  const drops: (() => Promise<unknown>)[] = []
  t.teardown(async () => {
    await Promise.all(servers.map((server) => server.stop()))
    for (const drop of drops) await drop()
    rmSync(root, { recursive: true, force: true })
  })
  return {
    root,
    /** Creates a database on that server, and returns its URL. */
    async database(server: string): Promise<string> {
      const name = `silo_site_${process.pid}_${databases++}`
      await query(server, `create database ${name}`)
      drops.push(() => query(server, `drop database ${name} ${isPostgres(server) ? 'with (force)' : ''}`))
      return Object.assign(new URL(server), { pathname: name }).href
    },
    async start(serverId: string, options: Partial<ServerOptions<Bag, Bag>>, awaitsMesh = true) {
      const server = await startServer({
        player: DESCRIPTION,
        chunk: DESCRIPTION,
        clusterId: 'test',
        serverId,
        secret: new Uint8Array(32).fill(7),
        dataDir: join(root, serverId),
        listen: { host: '127.0.0.1', port: 0 },
        found: options.peers === undefined,
        logger: false,
        variables: {},
        stopOnSignal: false,
        ...options,
      })
      servers.push(server)
      if (awaitsMesh) await server.node.ready
      return server
    },
  }
}

const isPostgres = (url: string) => url.startsWith('postgres')

export async function query(url: string, statement: string): Promise<unknown[]> {
  if (isPostgres(url)) {
    const pool = new pg.Pool({ connectionString: url })
    return (await pool.query(statement).finally(() => pool.end())).rows
  }
  const pool = createPool(url)
  return (await pool.query(statement).finally(() => pool.end()))[0] as unknown[]
}

/** What `doctor` would find about the saves of this server. */
export function findingsOf({ node }: Pick<GameServer, 'node'>) {
  return judge(coreOf(node).monitor!.facts()).findings.filter(({ check }) => check === 'saves')
}
