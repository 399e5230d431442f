import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { RunOptions } from './options.js'
import type { Run } from './run.js'

export const MOVING_WORLD = 'nether'
/** Workloads in which worlds come and go. */
const MOVING: ReadonlySet<string> = new Set(['worlds', 'crossings', 'world-hunt', 'ageing', 'everything'])

/** A world that servers take in and drop, and the shared partition. Server 0 hosts the world from its first start. */
export function forWorlds(options: RunOptions): RunOptions {
  return {
    ...options,
    worlds: options.names.map((_, server) => (server % 2 === 0 ? [MOVING_WORLD] : [])),
    places: [
      { storage: 'vault', world: undefined },
      { storage: 'chest', world: MOVING_WORLD },
      { storage: 'den', world: MOVING_WORLD },
    ],
    batchShare: 0,
  }
}

/** The hunt itself brings the world and the faults. A disk that it slows down still answers within its timeouts. */
export function forWorldHunt(options: RunOptions): RunOptions {
  return {
    ...options,
    worlds: options.names.map(() => []),
    places: [{ storage: 'vault', world: undefined }],
    durability: options.names.map(() => 'group'),
    faults: [],
    disk: { ...options.disk, syncUs: 500, maxSyncUs: 1_000 },
  }
}

/** Two worlds, each on some servers: seldom on the same, so that items are handed over. */
export function forCrossings(options: RunOptions, random: SeededRandom): RunOptions {
  const some = [[], ['overworld'], ['nether'], ['overworld', 'nether']]
  const worlds = options.names.map((_, server) => {
    if (server < 2) return server === 0 ? ['overworld'] : ['nether']
    return random.pick(some)
  })
  return { ...options, worlds, places: [{ storage: 'vault', world: undefined }], batchShare: 0 }
}

/** What the configuration of a server says. A world that was dropped stays away, so the operator removes it there. */
export function worldsAtStart(
  { options, steadyHosts }: Run,
  server: number,
  generation: number,
): readonly string[] {
  const mayHaveDropped = generation > 1 && MOVING.has(options.workload) && !steadyHosts.has(server)
  return mayHaveDropped ? [] : options.worlds[server]!
}

export function worldsNow({ cluster, options }: Run, server: number): readonly string[] {
  return cluster.servers[server]!.node?.worlds.list() ?? options.worlds[server]!
}
