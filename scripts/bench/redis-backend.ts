import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { type BackendSettings, MeshNode } from '../../src/index.js'
import { RedisBackend } from '../../src/redis.js'
import type { Task, WriterChild, WriterOptions } from './backend-writer.js'
import type { BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import type { Work } from './contender.js'
import { CHANNEL, ITEM, type ObserverChild, STORAGE } from './propagation-observer.js'
import { startRedis } from './redis-server.js'
import { milliseconds, perSecond, rounded } from './report.js'
import { Sightings, TIMEOUT_MS } from './sightings.js'
import { median, monotonicMs, percentile } from './statistics.js'

const WRITERS = ['one', 'two']
const ROUNDS = 5
/** Of each writer in one round, when each key is written once. */
const FRESH_KEYS = 20_000
/** For the compiler. */
const WARM_UP_ROUNDS = 3
/** Before a latency is measured the code of a server has run for a while. */
const WARM_UPS = 5000
const MIN_SAMPLES = 500
const PAUSE_MS = 2
/** As large as the sealed delta of one deposit. */
const PIECE = { partition: '', replica: 'writer@1', bytes: new Uint8Array(100) }

const INCREMENT = `redis.call('PUBLISH', ARGV[2], redis.call('HINCRBY', KEYS[1], ARGV[1], 1)) return 1`

/** Deposits through Redis, and increments by hand on the same Redis. */
export async function redisBackend(
  context: BenchmarkContext,
): Promise<Readonly<Record<string, number | null>>> {
  const { report, seconds, workplace } = context
  const server = await startRedis(workplace, 'none')
  if (!server) {
    report.line('no redis-server found')
    return { redis_deposits: null }
  }
  const backend: WriterOptions['backend'] = { type: 'redis', url: `redis://127.0.0.1:${server.port}` }
  const secret = Uint8Array.from(randomBytes(32))
  const writers = await Promise.all(
    WRITERS.map(async (serverId) => {
      const file = new URL(import.meta.resolve('./backend-writer.js'))
      const writer = Child.start<WriterChild>(workplace, file)
      await writer.ask('start', { serverId, secret, dataDir: await workplace.directory(serverId), backend })
      await writer.ask('connectRedis', server.port)
      return writer
    }),
  )
  const ways = {
    deposits: (task: Task) => writers.map((writer) => writer.ask('deposit', task)),
    awaited: (task: Task) =>
      writers.map((writer) => writer.ask('increment', { ...task, isPipelined: false })),
    pipelined: (task: Task) =>
      writers.map((writer) => writer.ask('increment', { ...task, isPipelined: true })),
  }
  const spanMs = (seconds * 1000) / (2 * ROUNDS * Object.keys(ways).length)
  const repeated = await rates(ways, { spanMs })
  const once = await rates(ways, { spanMs, fresh: FRESH_KEYS })
  report.line(
    `Redis: two writers, 10,000 items in 100 storages, the same sequence for all; medians of ${ROUNDS} interleaved rounds`,
  )
  for (const [what, found] of [
    ['', repeated],
    ['each key once: ', once],
  ] as const)
    report.rows([
      [`${what}deposits, until Redis has them`, perSecond(found.deposits)],
      [
        `${what}HINCRBY, awaited`,
        `${perSecond(found.awaited)}, ratio ${ratio(found.deposits, found.awaited)}`,
      ],
      [
        `${what}HINCRBY, pipelines of 1,000`,
        `${perSecond(found.pipelined)}, ratio ${ratio(found.deposits, found.pipelined)}`,
      ],
    ])
  for (const writer of writers) await writer.stop()
  return {
    redis_deposits: Math.round(repeated.deposits),
    redis_ratio_awaited: ratio(repeated.deposits, repeated.awaited),
    redis_ratio_pipelined: ratio(repeated.deposits, repeated.pipelined),
    redis_once_deposits: Math.round(once.deposits),
    redis_once_ratio_awaited: ratio(once.deposits, once.awaited),
    redis_once_ratio_pipelined: ratio(once.deposits, once.pipelined),
    ...(await latencies(context, server.port, { secret, backend })),
  }
}

type Way = (task: Task) => Promise<Work>[]

/** All take turns, so that whatever else the machine does hits all of them alike. */
async function rates<Name extends string>(
  ways: Readonly<Record<Name, Way>>,
  task: Task,
): Promise<Record<Name, number>> {
  const names = Object.keys(ways) as Name[]
  const samples = new Map<Name, number[]>(names.map((name) => [name, []]))
  for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
    for (const name of names) {
      const works = await Promise.all(ways[name](task))
      const rate = works.reduce((sum, { elapsedMs, operations }) => sum + (operations * 1000) / elapsedMs, 0)
      if (round >= 0) samples.get(name)!.push(rate)
    }
  }
  return Object.fromEntries(names.map((name) => [name, median(samples.get(name)!)])) as Record<Name, number>
}

/** From a change here until another process has seen it. */
async function latencies(
  { report, seconds, workplace }: BenchmarkContext,
  port: number,
  shared: { readonly secret: Uint8Array; readonly backend: BackendSettings },
): Promise<Readonly<Record<string, number>>> {
  const observer = Child.start<ObserverChild>(
    workplace,
    new URL(import.meta.resolve('./propagation-observer.js')),
  )
  const sightings = new Sightings(observer)
  // Redis keeps nothing on disk here, and neither do the servers.
  const node = await MeshNode.start({ clusterId: 'seen', serverId: 'writer', ...shared })
  workplace.onClose(() => node.stop())
  await observer.ask('watchMesh', { clusterId: 'seen', ...shared })
  await observer.ask('watchByIoredis', port)
  const url = `redis://127.0.0.1:${port}`
  await observer.ask('watchSession', { clusterId: 'bare', url })
  const session = await new RedisBackend({ url }).connect({
    clusterId: 'bare',
    serverId: 'writer',
    onNews: () => undefined,
  })
  workplace.onClose(() => session.close())
  await node.ready
  const client = new Redis(port, '127.0.0.1')
  workplace.onClose(async () => client.disconnect())
  const digest = String(await client.script('LOAD', INCREMENT))
  const storage = node.storage(STORAGE)
  const changes = {
    ours: async (quantity: number) => {
      const seen = sightings.next('mesh', quantity)
      const startedMs = monotonicMs()
      const receipt = storage.deposit(ITEM, 1)
      const seenMs = await seen
      await receipt.reached('QUORUM', { timeoutMs: TIMEOUT_MS })
      return seenMs - startedMs
    },
    byHand: (quantity: number) =>
      untilSeen(sightings.next('redis', quantity), () => client.evalsha(digest, 1, STORAGE, ITEM, CHANNEL)),
    bare: (to: number) =>
      untilSeen(sightings.next('session', to), () => session.cells.offer([{ ...PIECE, from: to - 1, to }])),
  }
  const samples: Record<keyof typeof changes, number[]> = { ours: [], byHand: [], bare: [] }
  const endMs = performance.now() + seconds * 1000
  for (let quantity = 1; quantity <= WARM_UPS + MIN_SAMPLES || performance.now() < endMs; quantity++) {
    for (const name of ['ours', 'byHand', 'bare'] as const) {
      if (quantity > WARM_UPS) await delay(PAUSE_MS)
      const latencyMs = await changes[name](quantity)
      if (quantity > WARM_UPS) samples[name].push(latencyMs)
    }
  }
  const at = (share: number) => [percentile(samples.ours, share), percentile(samples.byHand, share)] as const
  const [p50, p50ByHand] = at(0.5)
  const [p99, p99ByHand] = at(0.99)
  const bare = percentile(samples.bare, 0.5)
  report.line(`Redis: from a change until another process sees it, ${samples.ours.length} of each in turn`)
  report.rows([
    ['deposit, then storage.changes()', `p50 ${milliseconds(p50)}, p99 ${milliseconds(p99)}`],
    [
      'Lua HINCRBY + PUBLISH by hand, then the message',
      `p50 ${milliseconds(p50ByHand)}, p99 ${milliseconds(p99ByHand)}`,
    ],
    ['ratio', `p50 ${ratio(p50, p50ByHand)}, p99 ${ratio(p99, p99ByHand)}`],
    [
      'append a ready piece and publish it, without nodes',
      `p50 ${milliseconds(bare)}, ratio ${ratio(bare, p50ByHand)}`,
    ],
  ])
  return {
    redis_seen_p50_ms: rounded(p50, 3),
    redis_seen_p99_ms: rounded(p99, 3),
    redis_seen_ratio_p50: ratio(p50, p50ByHand),
    redis_seen_bare_ratio_p50: ratio(bare, p50ByHand),
    redis_seen_ratio_p99: ratio(p99, p99ByHand),
  }
}

async function untilSeen(seen: Promise<number>, change: () => Promise<unknown>): Promise<number> {
  const startedMs = monotonicMs()
  const [seenMs] = await Promise.all([seen, change()])
  return seenMs - startedMs
}

function ratio(ours: number, theirs: number): number {
  return rounded(ours / theirs, 2)
}
