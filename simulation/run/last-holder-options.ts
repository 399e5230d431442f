import type { RunOptions } from './options.js'

const SERVERS = 4

/** The last server keeps nothing on disk. The hunt itself brings the faults. */
export function forLastHolderHunt(options: RunOptions): RunOptions {
  const names = Array.from({ length: SERVERS }, (_, number) => `s${number}`)
  const others = (server: number) => names.map((_, number) => number).filter((number) => number !== server)
  return {
    ...options,
    names,
    peers: names.map((_, server) => others(server)),
    durability: names.map((_, server) => (server === SERVERS - 1 ? 'memory' : 'group')),
    worlds: names.map(() => []),
    places: ['vault', 'bank'].map((storage) => ({ storage, world: undefined })),
    resolvers: names.map(() => 'lower-id'),
    ledgers: names.map(() => false),
    core: names.map((_, server) => server),
    startSpreadMs: 0,
    safetyMs: 18_000,
    operationsPerSecond: 5,
    faults: [],
    network: { ...options.network, minLatencyUs: 500, maxLatencyUs: 5_000 },
    disk: { ...options.disk, syncUs: 200, maxSyncUs: 5_000 },
  }
}
