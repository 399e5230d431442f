import { randomBytes } from 'node:crypto'
import { freePort } from '../../../src/platform/free-port.js'
import { Child } from '../child.js'
import type { Workplace } from '../workplace.js'
import type { RegionServer } from './server.js'
import { openWire, REGIONS, type Region, type Routes, roundTripMs } from './wires.js'

/** Where the database is. */
export const HOME: Region = 'us'
const POSTGRES_PORT = 5432

export interface Network extends AsyncDisposable {
  serverIn(region: Region): Child<RegionServer>
}

/** Starts a game server in each region. Without keepers, they play on PostgreSQL alone. */
export async function startNetwork(
  workplace: Workplace,
  url: string,
  keepers: readonly Region[],
): Promise<Network> {
  const isMesh = keepers.length > 0
  const places: { region: Region; port: number }[] = []
  for (const region of [...keepers, ...REGIONS]) places.push({ region, port: await freePort() })
  const peers = places.slice(0, keepers.length).map(({ port }) => `ws://127.0.0.1:${port}`)
  const shared = { clusterId: 'regions', secret: Uint8Array.from(randomBytes(32)), peers }
  const database = new URL(url)
  const databasePort = Number(database.port || POSTGRES_PORT)
  const starts = places.map(async ({ port, region }, at) => {
    const routes: Routes = {
      [databasePort]: await openWire(roundTripMs(region, HOME), databasePort, database.hostname),
    }
    for (const other of places)
      routes[other.port] = await openWire(roundTripMs(region, other.region), other.port)
    const kind = at < keepers.length ? 'keeper' : 'game'
    const serverId = `${kind}-${at}`
    const mesh = {
      ...shared,
      kind,
      serverId,
      found: at === 0,
      listen: { host: '127.0.0.1', port },
      dataDir: await workplace.directory(serverId),
    } as const
    const server = Child.start<RegionServer>(workplace, new URL(import.meta.resolve('./server.js')))
    await server.ask('start', { mesh: isMesh ? mesh : undefined, routes, url })
    return server
  })
  const servers = await Promise.all(starts)
  return {
    serverIn: (region) => servers[keepers.length + REGIONS.indexOf(region)]!,
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server.stop()))),
  }
}
