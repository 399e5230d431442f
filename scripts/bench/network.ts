import { randomBytes } from 'node:crypto'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import { KINDS, TICK, type Variant } from './network-load.js'
import { DURABLE_REDIS, NetworkRedis, USUAL_REDIS } from './network-redis.js'
import type { NetworkServerChild } from './network-server.js'
import { perSecond, rounded } from './report.js'
import { median } from './statistics.js'
import { Workplace } from './workplace.js'

const SIZES = (process.env.SILO_BENCH_STORAGES ?? '10000,100000').split(',').map(Number)
/** Scopes come last, because the snapshot that their journal records cause would fall into the next variant's turn. */
const VARIANTS = (process.env.SILO_BENCH_VARIANTS ?? 'plain,ids,scopes').split(',') as Variant[]
/** The contenders take turns, so that a busy moment of the machine meets both. */
const ROUNDS = 3
/** A peer wakes a storage at its second change, and only a quarter of the storages in a tick at once. */
const WAKING_OPERATIONS = 5
/** By the prefix of their figures. */
const PEERS = [
  ['', DURABLE_REDIS],
  ['usual_', USUAL_REDIS],
] as const
const LABELS: Readonly<Record<Variant, string>> = {
  plain: 'plain',
  ids: 'with operation ids',
  scopes: 'with scopes',
}

/**
 * The work of a network of players, replicated and on two disks, beside Redis with a replica.
 *
 * A journalled server makes deposits and backed withdrawals at random in storages of 30 kinds, in ticks of 1,000. They count once the
 * journal of a peer in another process holds them. Five operations on each storage first wake the dormant ones on both servers. No
 * operation id expires during the run, and ratios vary with whether a packing falls into a row.
 *
 * Redis has an append-only file and a replica, takes pipelines of 1,000, and ends with `WAIT`. Durable Redis has `appendfsync always` on
 * both and one pipeline in flight, and usual Redis has `everysec` and four. For operation ids it runs a script with `SET NX`. It has nothing
 * like a scope's undo log, so those rows are compared with its plain pipelines.
 */
export const network: Benchmark = {
  description:
    'deposits and withdrawals in many storages until a peer has them on disk, beside Redis with a replica',
  defaultSeconds: 54,
  async run(context) {
    const results: Record<string, number | null> = {}
    for (const [index, storages] of SIZES.entries()) {
      const figures = await measure(context, storages)
      for (const [name, value] of figures) results[index === 0 ? name : `large_${name}`] = value
    }
    return results
  },
}

async function measure({ report, seconds }: BenchmarkContext, storages: number) {
  const workplace = await Workplace.create()
  try {
    const [writer, peer] = await startServers(workplace)
    await writer.ask('stock', storages)
    const rivals = []
    for (const [name, settings] of PEERS)
      rivals.push({ name, settings, redis: await NetworkRedis.start(workplace, storages, settings) })
    const turnSeconds = seconds / (SIZES.length * VARIANTS.length * ROUNDS * (1 + PEERS.length))
    const cpu = () => Promise.all([writer.ask('cpuMicroseconds'), peer.ask('cpuMicroseconds')])
    const figures = new Map<string, number | null>()
    report.line(
      `${storages.toLocaleString('en')} storages of ${KINDS} kinds, in ticks of ${TICK.toLocaleString('en')}`,
    )
    const { rate: firstRate } = await timed(() => writer.ask('wakeAll', WAKING_OPERATIONS))
    report.line(
      `  the first ${WAKING_OPERATIONS} operations on each storage, which wake it on both servers: ${perSecond(firstRate)}`,
    )
    figures.set('first_operations_per_s', Math.round(firstRate))
    for (const variant of VARIANTS) {
      const rates = { ours: [] as number[], theirs: rivals.map((): number[] => []) }
      let operations = 0
      const cpuBefore = await cpu()
      for (let round = 0; round < ROUNDS; round++) {
        if (variant === 'scopes') await writer.ask('save')
        const ours = await timed(() => writer.ask('play', { seconds: turnSeconds, variant }))
        operations += ours.operations
        rates.ours.push(ours.rate)
        for (const [index, { redis }] of rivals.entries())
          if (redis)
            rates.theirs[index]!.push((await timed(() => redis.play(turnSeconds, variant === 'ids'))).rate)
      }
      const [writerUs, peerUs] = (await cpu()).map((now, side) =>
        ((now - cpuBefore[side]!) / operations).toFixed(1),
      )
      const ours = median(rates.ours)
      const cost = `CPU of an operation: ${writerUs} µs, on the peer ${peerUs} µs`
      report.line(`  ${LABELS[variant].padEnd(18)}  ${perSecond(ours)}; ${cost}`)
      const prefix = variant === 'plain' ? '' : `${variant}_`
      figures.set(`${prefix}operations_per_s`, Math.round(ours))
      for (const [index, { name, redis, settings }] of rivals.entries()) {
        const theirs = redis && median(rates.theirs[index]!)
        const result = theirs ? `${perSecond(theirs)}, ratio ${(ours / theirs).toFixed(2)}` : 'not installed'
        report.line(
          `    Redis with appendfsync ${settings.appendfsync} and ${settings.pipelines} in flight: ${result}`,
        )
        figures.set(`${prefix}${name}peer_per_s`, theirs ? Math.round(theirs) : null)
        figures.set(`${prefix}${name}ratio`, theirs ? rounded(ours / theirs, 2) : null)
      }
    }
    const [expected, held] = await Promise.all([writer.ask('expectedTotal'), peer.ask('total')])
    if (held !== expected) throw new Error(`the peer holds ${held} items instead of ${expected}`)
    return figures
  } finally {
    await workplace.close()
  }
}

async function startServers(workplace: Workplace) {
  const secret = Uint8Array.from(randomBytes(32))
  const file = new URL(import.meta.resolve('./network-server.js'))
  const start = async (serverId: string, peers: string[]) => {
    const server = Child.start<NetworkServerChild>(workplace, file)
    const address = await server.ask('start', {
      serverId,
      secret,
      peers,
      dataDir: await workplace.directory(serverId),
    })
    return { server, address }
  }
  const peer = await start('peer', [])
  return [(await start('writer', [peer.address])).server, peer.server] as const
}

async function timed(play: () => Promise<number>): Promise<{ operations: number; rate: number }> {
  const startMs = performance.now()
  const operations = await play()
  return { operations, rate: operations / ((performance.now() - startMs) / 1_000) }
}
