import { randomBytes } from 'node:crypto'
import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import { importCpuMs } from './import-cost.js'
import { writeFormerDirectory } from './million-data.js'
import { REDIS_SETTINGS, restartRedis } from './million-redis.js'
import type { MillionServerChild, Players } from './million-server.js'
import { KINDS, quantityOf } from './million-storages.js'
import { rounded } from './report.js'

const STORAGES = Number(process.env.SILO_BENCH_STORAGES ?? 100_000)
/** Below this size, the limits at which storages are packed shrink with the state, so that a short run does every step. */
const FULL_SCALE_STORAGES = 100_000
const OPERATIONS_BEFORE_A_RESTART = 200_000
/** Just enough changed storages for a packing to be due. */
const FEW_STORAGES = 2_000
/** A longer turn takes a noticeable part of a game's tick. */
const TURN_LIMIT_MS = 20
const SERVER = new URL(import.meta.resolve('./million-server.js'))

type Figures = Record<string, number | null>

/**
 * What a large state costs a journalled server. It runs each step once, however many seconds are asked for.
 *
 * `SILO_BENCH_STORAGES` sets the size. Each storage has 30 kinds, and a third have two writers. The server loads a directory that has no
 * pack, and stops at once. Before each restart, 1 % of the storages get 200,000 operations, and no restart waits for packing. The new
 * server copies a stack of several packs from a source that has just finished packing, so few deltas follow, while the Redis replica makes
 * a full sync of the same quantities. A start includes 0.3 s for importing the package, and after a kill mostly replays what has changed
 * since the last packing.
 */
export const million: Benchmark = {
  description: 'restart, memory and stalls with 100,000 storages, or as many as SILO_BENCH_STORAGES says',
  defaultSeconds: 60,
  run,
}

async function run({ report, workplace }: BenchmarkContext): Promise<Figures> {
  if (!Number.isSafeInteger(STORAGES) || STORAGES < 100)
    throw new Error('SILO_BENCH_STORAGES must be one whole number of at least 100')
  const figures: Figures = { storages: STORAGES }
  // Each figure is printed as soon as it is known, because the whole run takes a while.
  const note = (key: string, label: string, value: number | undefined) => {
    const unit = key.split('_').at(-1)!
    figures[key] = value === undefined ? null : rounded(value, unit === 'mb' ? 0 : 2)
    report.line(`  ${label.padEnd(58)}  ${figures[key] ?? 'not measured:'} ${unit === 'mb' ? 'MB' : unit}`)
  }
  const scale = Math.min(1, STORAGES / FULL_SCALE_STORAGES)
  const mesh = { clusterId: 'bench', secret: Uint8Array.from(randomBytes(32)) }
  const holder = { ...mesh, serverId: 'holder', dataDir: await workplace.directory('holder') }
  const start = async (options: typeof holder & { peers?: string[] }, usesBundle = false) => {
    const server = Child.start<MillionServerChild>(workplace, SERVER)
    return {
      server,
      address: await server.ask('start', { ...options, scale: usesBundle ? undefined : scale }),
    }
  }
  const share = (percent: number, first: number): Players => {
    const count = Math.floor((STORAGES * percent) / 100)
    return { first, count, step: Math.floor(STORAGES / count) }
  }
  const online = { players: share(1, 1), operations: Math.ceil(OPERATIONS_BEFORE_A_RESTART * scale) }

  figures.cells = await writeFormerDirectory(holder, STORAGES)
  report.line(
    `${STORAGES.toLocaleString('en')} storages of ${KINDS} kinds, a third of them written by two servers: ` +
      `${figures.cells.toLocaleString('en')} cells. All times but those of stops, joins and a first touch are CPU time.`,
  )

  let { server } = await start(holder)
  note('upgrade_cpu_s', 'the first start after an upgrade', await server.ask('cpuSeconds'))
  await server.ask('play', online)
  note('loaded_stop_s', '  the stop that follows at once', await server.ask('stop'))
  note('upgrade_peak_mb', '  their peak memory', await server.ask('peakMb'))
  await server.stop()

  ;({ server } = await start(holder, true))
  note(
    'clean_start_cpu_s',
    'start until the first withdrawal, after a clean stop',
    await server.ask('firstWithdrawal'),
  )
  await server.ask('play', online)
  note('resident_mb', 'resident memory with 1 % of the storages in use', await server.ask('residentMb'))
  await server.kill()
  await server.stop()

  ;({ server } = await start(holder, true))
  note(
    'killed_start_cpu_s',
    'start until the first withdrawal, after a kill',
    await server.ask('firstWithdrawal'),
  )
  note('first_touch_ms', 'first touch of a storage, median', await server.ask('touch', share(1, 2)))

  note('stop_s', 'a stop after ordinary play', await server.ask('stop'))
  await server.stop()

  const restarted = await start(holder)
  server = restarted.server
  const beforeSupply = await server.ask('cpuSeconds')
  await server.ask('supply')
  note(
    'supply_cpu_s',
    'counting the supply right after a start',
    (await server.ask('cpuSeconds')) - beforeSupply,
  )
  const changed = share(10, 3)
  await server.ask('play', { players: changed, operations: changed.count })
  const beforePacking = await server.ask('cpuSeconds')
  await server.ask('watchTurns', TURN_LIMIT_MS)
  await server.ask('untilPacked')
  note(
    'packing_turn_ms',
    'longest turn while packing, with 10 % changed',
    (await server.ask('turns')).longestMs,
  )
  note('packing_cpu_s', '  the whole packing', (await server.ask('cpuSeconds')) - beforePacking)

  const few = share((100 * FEW_STORAGES * scale) / STORAGES, 4)
  const packsOfHolder = () => readdirSync(holder.dataDir).filter((name) => name.endsWith('.pack'))
  const olderPacks = packsOfHolder()
  await server.ask('play', { players: few, operations: few.count })
  const beforeFew = await server.ask('cpuSeconds')
  await server.ask('untilPacked')
  note(
    'small_packing_cpu_s',
    `packing ${few.count} changed storages`,
    (await server.ask('cpuSeconds')) - beforeFew,
  )
  const written = packsOfHolder().filter((name) => !olderPacks.includes(name))
  note(
    'small_packing_mb',
    '  what it writes',
    written.reduce((sum, name) => sum + statSync(join(holder.dataDir, name)).size / 1e6, 0),
  )

  const goal = await server.ask('contents')
  const dataDir = await workplace.directory('fresh')
  await server.ask('watchTurns', TURN_LIMIT_MS)
  const [beforeFeeding, joinBeganMs] = [await server.ask('threadCpuSeconds'), performance.now()]
  const fresh = Child.start<MillionServerChild>(workplace, SERVER)
  await fresh.ask('start', {
    ...mesh,
    serverId: 'fresh',
    dataDir,
    peers: [restarted.address],
    scale,
    watchesTurns: TURN_LIMIT_MS,
  })
  note(
    'join_s',
    'a new peer, from its process start until it is ready',
    (performance.now() - joinBeganMs) / 1_000,
  )
  note(
    'feeding_cpu_s',
    '  the main thread of the server that feeds it',
    (await server.ask('threadCpuSeconds')) - beforeFeeding,
  )
  await fresh.ask('caughtUp', goal.versionVector)
  await fresh.ask('untilPacked')
  note('new_peer_cpu_s', '  until it has loaded and packed everything', await fresh.ask('cpuSeconds'))
  note('new_peer_peak_mb', '  its peak memory', await fresh.ask('peakMb'))
  note('new_peer_turn_ms', '  its longest turn', (await fresh.ask('turns')).longestMs)
  note(
    'feeding_turn_ms',
    '  the longest turn of the server that feeds it',
    (await server.ask('turns')).longestMs,
  )

  const held = await fresh.ask('supply')
  let expected = 2 * online.operations + changed.count + few.count - 2
  for (let storage = 0; storage < STORAGES; storage++)
    for (let kind = 0; kind < KINDS; kind++) expected += quantityOf(storage, kind)
  if (held !== expected) throw new Error(`the new peer holds ${held} items instead of ${expected}`)
  for (const each of [fresh, server]) await each.stop()

  const redis = await restartRedis(workplace, STORAGES)
  report.line(`Redis with the same quantities: ${REDIS_SETTINGS}`)
  note('redis_start_cpu_s', 'start until the first withdrawal', redis?.cpuSeconds)
  note('redis_sync_s', 'a new replica, until its full sync is done', redis?.syncSeconds)
  note('redis_resident_mb', 'resident memory', redis?.residentMb)
  note(
    'start_to_redis_x',
    "our start after a kill, as a multiple of Redis's",
    redis && figures.killed_start_cpu_s! / redis.cpuSeconds,
  )
  note(
    'resident_to_redis_x',
    "our memory, as a multiple of Redis's",
    redis && figures.resident_mb! / redis.residentMb,
  )

  const { bareMs, packageMs } = await importCpuMs()
  report.line('A process that does nothing else:')
  note('import_cpu_ms', 'importing the package', packageMs)
  note('bare_node_cpu_ms', 'Node alone', bareMs)
  return figures
}
