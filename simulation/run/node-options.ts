import type { MeshNodeOptions } from '../../src/node/config/config.js'
import { worldsAtStart } from './for-worlds.js'
import type { RunOptions } from './options.js'
import { RESOLVERS } from './resolvers.js'
import type { Run } from './run.js'
import { judgingLogger } from './swallowed-errors.js'

const SECRET = new Uint8Array(32).fill(7)
const PORT = 7000
const WITH_GAME_SERVERS: ReadonlySet<string> = new Set(['cheats', 'deals', 'everything', 'factory'])
/** These workloads read the ledgers of all servers. */
const READ_LEDGERS: ReadonlySet<string> = new Set([
  'rollbacks',
  'histories',
  'containers',
  'engines',
  'failovers',
  ...WITH_GAME_SERVERS,
])

/** What a server of the run is started with. */
export function nodeOptions(run: Run, server: number, generation: number): MeshNodeOptions {
  const { options } = run
  return {
    clusterId: 'simulated',
    serverId: run.serverId(server, generation),
    ...(run.invited.has(server) ? { secretFile: '/data/mesh.key' } : { secret: SECRET }),
    ...connections(run, server),
    worlds: worldsAtStart(run, server, generation),
    durability: options.durability[server]!,
    ...(options.durability[server] === 'memory' ? {} : { dataDir: '/data' }),
    dormantStorages: options.dormancy !== undefined,
    confirmMoves: false,
    ...rolesOf(options, server),
    ...(options.withoutBatching?.includes(server) && { batchContainers: false }),
    ...(options.beats?.without.includes(server) && { beats: false, preloadOnTake: false }),
    ...(options.rounds?.without.includes(server) && { rounds: false }),
    ...(run.standingReports.has(server) && { standingReport: true }),
    ...(options.disposables?.servers.includes(server) && {
      disposable: true,
      retireAfterMs: options.disposables.retireAfterMs,
    }),
    ...ledgerOf(options, server),
    ...((options.workload === 'ageing' || WITH_GAME_SERVERS.has(options.workload)) && {
      logger: judgingLogger(run, server),
    }),
    ...options.node,
    resolver: RESOLVERS[options.resolvers[server]!],
  }
}

function rolesOf(options: RunOptions, server: number): Partial<MeshNodeOptions> {
  const { keepers, kinds, nonVoters, workload } = options
  if (kinds) return kinds[server] ? { kind: kinds[server] } : {}
  const keeper = keepers?.includes(server) === true
  if (WITH_GAME_SERVERS.has(workload)) return { kind: keeper ? 'keeper' : 'game' }
  return { keeper, ...(nonVoters?.includes(server) && { role: 'member' }) }
}

/** A server whose ledger is read keeps one, even in memory. */
function ledgerOf(options: RunOptions, server: number): Partial<MeshNodeOptions> {
  if (options.ledgers[server] || options.hasDesk || READ_LEDGERS.has(options.workload)) return { ledger: {} }
  return options.withoutLedger?.includes(server) ? { ledger: false } : {}
}

/** How it reaches the other servers. */
function connections({ cluster, options, store }: Run, server: number): Partial<MeshNodeOptions> {
  const { names, peers, spellings, store: shared } = options
  const listed = spellings?.[server] ?? peers[server]!.map((peer) => ({ peer, isOther: false }))
  const links = {
    listen: { host: names[server]!, port: PORT },
    peers: listed.map(({ isOther, peer }) => `ws://${names[peer]}:${PORT}${isOther ? '/' : ''}`),
  }
  if (!shared || !store) return links
  const backend = store.backendOf(server, cluster.servers[server]!.machine.process!)
  return { ...(shared.isLinked && links), backend, strongKeys: 'backend' }
}
