import { randomBytes } from 'node:crypto'
import { type Benchmark, UsageError } from './benchmark.js'
import { Child } from './child.js'
import { NetworkRedis, USUAL_REDIS } from './network-redis.js'
import { type Cost, OPERATIONS_A_TICK, type PacedServerChild, STALL_MS, TICK_MS } from './paced-server.js'
import { rounded } from './report.js'
import { median } from './statistics.js'

const SERVERS = ['a', 'b', 'c']
const STORAGES = Number(process.env.SILO_BENCH_STORAGES ?? 3_000)
/** Warming up, the cost, the stalls, the idle node and Redis. */
const PHASES = 5

/**
 * What a game's thread pays for a steady load on the safe path, beside a game that sends the same ticks to Redis as pipelines.
 * Each of three servers makes 100 operations every 50 ms, with a scope, an actor and the ledger.
 */
export const paced: Benchmark = {
  description: "a game's share of a core at 2,000 operations a second with scopes and ledger, beside Redis",
  defaultSeconds: 50,
  flags: { keepers: 'how many of the three servers are keepers (default: 0)' },
  async run({ flags, report, seconds, workplace }) {
    if (!/^[0-3]$/.test(flags.keepers ?? '0')) throw new UsageError('--keepers: a number from 0 to 3')
    const keepers = Number(flags.keepers ?? 0)
    const secret = Uint8Array.from(randomBytes(32))
    const servers: Child<PacedServerChild>[] = []
    const peers: string[] = []
    for (const serverId of SERVERS) {
      const server = Child.start<PacedServerChild>(
        workplace,
        new URL(import.meta.resolve('./paced-server.js')),
      )
      const dataDir = await workplace.directory(serverId)
      const keeper = servers.length < keepers
      peers.push(await server.ask('start', { serverId, secret, peers, dataDir, keeper }))
      servers.push(server)
    }
    const onAll = <Result>(ask: (server: Child<PacedServerChild>) => Promise<Result>) =>
      Promise.all(servers.map(ask))
    const percent = (costs: readonly Cost[], share: keyof Cost) =>
      rounded(100 * median(costs.map((cost) => cost[share])), 1)
    const phase = seconds / PHASES
    await onAll((server) => server.ask('stock', STORAGES))
    await onAll((server) => server.ask('play', phase))
    const ours = await onAll((server) => server.ask('play', phase))
    const refused = ours.reduce((sum, cost) => sum + cost.refused, 0) / ours.length
    if (refused > 0 && keepers === 0) throw new Error('a withdrawal was refused')
    const turns = await onAll((server) => server.ask('stalls', phase))
    await onAll((server) => server.ask('settle'))
    const expected = (await onAll((server) => server.ask('expectedTotal'))).reduce((sum, each) => sum + each)
    for (const held of await onAll((server) => server.ask('total')))
      if (held !== expected) throw new Error(`a server holds ${held} items instead of ${expected}`)
    const idle = await onAll((server) => server.ask('idle', phase))
    // Once the load ends, the whole stock moves to the keepers, which would count as the cost of Redis.
    const redis = keepers > 0 ? undefined : await NetworkRedis.start(workplace, STORAGES, USUAL_REDIS)
    const theirs =
      redis && (await onAll((server) => server.ask('playRedis', { ...redis.access, seconds: phase })))
    // The idle node still runs in the process that uses Redis.
    const peer = theirs && rounded(percent(theirs, 'mainThread') - percent(idle, 'mainThread'), 1)
    const figures = {
      thread_percent: percent(ours, 'mainThread'),
      busiest_thread_percent: rounded(100 * Math.max(...ours.map(({ mainThread }) => mainThread)), 1),
      refused_percent: rounded(100 * refused, 1),
      in_calls_percent: percent(ours, 'inCalls'),
      other_threads_percent: percent(ours, 'otherThreads'),
      idle_thread_percent: percent(idle, 'mainThread'),
      longest_turn_ms: rounded(Math.max(...turns.map(({ longestMs }) => longestMs)), 1),
      stalls: turns.reduce((sum, { overLimit }) => sum + overLimit, 0),
      peer_thread_percent: peer ?? null,
      ratio: peer ? rounded(percent(ours, 'mainThread') / peer, 2) : null,
    }
    report.line(
      `${SERVERS.length} servers, each with ${OPERATIONS_A_TICK} operations every ${TICK_MS} ms; the median server`,
    )
    report.line(
      `  the game's thread: ${figures.thread_percent} % of a core, ${figures.in_calls_percent} % in calls, ${figures.idle_thread_percent} % when idle`,
    )
    if (keepers > 0)
      report.line(`  withdrawals refused because a keeper had the rights: ${figures.refused_percent} %`)
    report.line(`  other threads: ${figures.other_threads_percent} %`)
    report.line(
      `  longest turn on any server: ${figures.longest_turn_ms} ms, and ${figures.stalls} turns above ${STALL_MS} ms`,
    )
    report.line(
      peer
        ? `  with Redis (appendfsync ${USUAL_REDIS.appendfsync}, a pipeline each tick): ${peer} %, ratio ${figures.ratio}`
        : '  no comparison with Redis',
    )
    return figures
  },
}
