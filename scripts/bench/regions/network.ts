import { randomBytes } from 'node:crypto'
import { freePort } from '../../../src/platform/free-port.js'
import { Child } from '../child.js'
import { keeperAmong } from '../equal-servers.js'
import type { Workplace } from '../workplace.js'
import type { Stock } from './game.js'
import type { RegionServer } from './server.js'
import { openWire, REGIONS, type Region, type Routes, roundTripMs } from './wires.js'

/** Where the database is. */
export const HOME: Region = 'us'
const POSTGRES_PORT = 5432

export interface Network extends AsyncDisposable {
  serverIn(region: Region): Child<RegionServer>
  /** Fills the storages, and leaves their rights where any idle time would. */
  stock(rows: readonly Stock[]): Promise<unknown>
}

/** Starts a game server in each region. With an empty list of keepers they are equal, and without a list they play on PostgreSQL alone. */
export async function startNetwork(
  workplace: Workplace,
  url: string,
  named: readonly Region[] | undefined,
): Promise<Network> {
  const [isMesh, areEqual, keepers] = [named !== undefined, named?.length === 0, named ?? []]
  const places: { region: Region; port: number }[] = []
  for (const region of [...keepers, ...REGIONS]) places.push({ region, port: await freePort() })
  const peers = (areEqual ? places : places.slice(0, keepers.length)).map(
    ({ port }) => `ws://127.0.0.1:${port}`,
  )
  const shared = { clusterId: 'regions', secret: Uint8Array.from(randomBytes(32)), peers }
  const database = new URL(url)
  const databasePort = Number(database.port || POSTGRES_PORT)
  const kindAt = (at: number) => (at < keepers.length ? 'keeper' : 'game')
  const serverIds = places.map((_, at) => `${kindAt(at)}-${at}`)
  const starts = places.map(async ({ port, region }, at) => {
    const routes: Routes = {
      [databasePort]: await openWire(roundTripMs(region, HOME), databasePort, database.hostname),
    }
    for (const other of places)
      routes[other.port] = await openWire(roundTripMs(region, other.region), other.port)
    const serverId = serverIds[at]!
    const mesh = {
      ...shared,
      ...(!areEqual && ({ kind: kindAt(at), found: at === 0 } as const)),
      serverId,
      listen: { host: '127.0.0.1', port },
      dataDir: await workplace.directory(serverId),
    } as const
    const server = Child.start<RegionServer>(workplace, new URL(import.meta.resolve('./server.js')))
    await server.ask('start', { mesh: isMesh ? mesh : undefined, routes, url })
    return server
  })
  const servers = await Promise.all(starts)
  const serverIn = (region: Region) => servers[keepers.length + REGIONS.indexOf(region)]!
  const shareOf = (rows: readonly Stock[], at: number) =>
    rows.filter(({ storage }) => keeperAmong(serverIds, storage) === serverIds[at])
  return {
    serverIn,
    stock: (rows) =>
      areEqual
        ? Promise.all(servers.map((server, at) => server.ask('stock', shareOf(rows, at))))
        : serverIn(HOME).ask('stock', rows),
    [Symbol.asyncDispose]: async () => void (await Promise.all(servers.map((server) => server.stop()))),
  }
}
