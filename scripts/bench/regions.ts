import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Benchmark, type BenchmarkContext, UsageError } from './benchmark.js'
import { range } from './core-game.js'
import { DATABASES, ownDatabase } from './databases.js'
import { type Game, ITEMS, KIT, PRICE } from './regions/game.js'
import { HOME, type Network, startNetwork } from './regions/network.js'
import { REGIONS, type Region, roundTripMs } from './regions/wires.js'
import { median, percentile } from './statistics.js'

const KEEPERS = new Map<string, readonly Region[]>([
  ['central', [HOME, HOME, HOME]],
  ['spread', REGIONS],
  ['all', []],
])
const ARRIVAL_SECONDS = 3
const THINK_MS = 300
const ROUNDS = 3
const LAG_STEP_MS = 10
/** A take that lasts as long as the shortest round trip between two regions counts as a loan across an ocean. */
const CROSSING_MS = roundTripMs('us', 'eu')
const TAKES = ['first take from a vault', 'later take from it', 'take from a shared chest', 'purchase']

interface Played {
  readonly timesMs: Record<string, Record<Region, number[]>>
  refused: number
}

/**
 * One game in three regions, on silo-mesh as the guide to production teaches it, and then on PostgreSQL alone. Real processes talk through
 * delaying proxies. A player arrives in each region every three seconds, and every item is counted at the end.
 */
export const regions: Benchmark = {
  description: 'logins and moves at 0, 90 and 150 ms from the database, beside PostgreSQL alone',
  defaultSeconds: 60,
  flags: {
    keepers:
      'central, which is beside the database, spread, or all for three equal servers (default: central)',
  },
  async run(context) {
    const { flags, report } = context
    const keepers = KEEPERS.get(flags.keepers ?? 'central')
    if (!keepers) throw new UsageError('--keepers: central, spread or all')
    const url = await ownDatabase(DATABASES.find(({ kind }) => kind === 'postgres')!, context)
    if (!url) {
      report.line('no PostgreSQL found')
      return { rows: null }
    }
    const lag = monitorEventLoopDelay({ resolution: LAG_STEP_MS })
    lag.enable()
    const [ours, peer] = [await play(context, url, keepers), await play(context, url, undefined)]
    const lagMs = Math.round(lag.percentile(99) / 1e6 - LAG_STEP_MS)
    const rows = Object.keys(ours.timesMs).flatMap((step) =>
      REGIONS.map((region) => ({
        step,
        to_database_ms: roundTripMs(region, HOME),
        ours: spreadOf(ours.timesMs[step]?.[region]),
        peer: spreadOf(peer.timesMs[step]?.[region]),
      })),
    )
    const show = (spread: ReturnType<typeof spreadOf>) =>
      spread ? `${spread.p50_ms} / ${spread.p99_ms}` : 'none'
    report.line('silo-mesh against PostgreSQL alone, median / 99th percentile in ms')
    report.rows(
      rows.map((row) => [
        `${row.step} at ${row.to_database_ms} ms`,
        `${show(row.ours)} against ${show(row.peer)}`,
      ]),
    )
    const takesMs = TAKES.flatMap((step) => Object.values(ours.timesMs[step] ?? {}).flat())
    const takes = { all: takesMs.length, across_ocean: takesMs.filter((ms) => ms >= CROSSING_MS).length }
    report.line(`takes that waited as long as an ocean's crossing: ${takes.across_ocean} of ${takes.all}`)
    report.line(`moves that were refused or fell short: ${ours.refused} against ${peer.refused}`)
    if (lagMs > LAG_STEP_MS)
      report.line(`the proxies lagged by ${lagMs} ms on busy cores, so these times are too long`)
    return { rows, takes, refused: { ours: ours.refused, peer: peer.refused }, proxy_lag_p99_ms: lagMs }
  },
}

function spreadOf(timesMs: readonly number[] = []) {
  return timesMs.length === 0
    ? null
    : { p50_ms: Math.round(median(timesMs)), p99_ms: Math.round(percentile(timesMs, 0.99)) }
}

async function play(
  { seconds, workplace }: BenchmarkContext,
  url: string,
  keepers: readonly Region[] | undefined,
): Promise<Played> {
  await using network = await startNetwork(workplace, url, keepers)
  const arrivals = range(REGIONS.length * Math.max(1, Math.round(seconds / ARRIVAL_SECONDS)))
  const filled = (storage: string, amount: number) => ITEMS.map((item) => ({ storage, item, amount }))
  const stock = [
    ...arrivals.flatMap((number) => filled(`vault:${number}`, 64)),
    ...filled('guild', 256),
    ...filled('shop', 100_000),
  ]
  await network.stock(stock)
  for (const region of REGIONS)
    for (const call of ['logIn', 'logOut'] as const) await network.serverIn(region).ask(call, 'warm-up')
  const played: Played = { timesMs: {}, refused: 0 }
  await Promise.all(arrivals.map((number) => visit(network, number, played)))
  const expected = stock.reduce((sum, { amount }) => sum + amount, (arrivals.length + 1) * ITEMS.length * KIT)
  const storages = [PRICE.storage, ...new Set(stock.map(({ storage }) => storage))]
  for (const counted of await Promise.all(
    REGIONS.map((region) => network.serverIn(region).ask('count', storages)),
  ))
    if (counted !== expected) throw new Error(`there are ${counted} items instead of ${expected}`)
  return played
}

async function visit({ serverIn }: Network, number: number, played: Played): Promise<void> {
  const [player, vault] = [`player-${number}`, `vault:${number}`]
  let region = REGIONS[number % REGIONS.length]!
  const note = (step: string, ms: number | undefined) => {
    played.timesMs[step] ??= { us: [], eu: [], asia: [] }
    if (ms === undefined) played.refused += 1
    else played.timesMs[step][region].push(ms)
    return sleep(THINK_MS * (1 + Math.random()))
  }
  const ask = (call: 'logIn' | 'logOut') => serverIn(region).ask(call, player)
  const move = async (
    step: string,
    kind: keyof Game['moves'],
    storage: string,
    item: number,
    amount: number,
  ) =>
    note(
      step,
      await serverIn(region).ask('move', {
        kind,
        player,
        storage,
        item: ITEMS[item % ITEMS.length]!,
        amount,
      }),
    )

  await sleep((1_000 * ARRIVAL_SECONDS * number) / REGIONS.length)
  await note('first login', await ask('logIn'))
  await move('first take from a vault', 'take', vault, 0, 4)
  for (const round of range(ROUNDS)) {
    await move('later take from it', 'take', vault, round + 1, 4)
    await move('insert until it is saved', 'insertSaved', vault, round, 4)
    // What one region takes from the guild's chest, another has put in, so the rights keep travelling.
    await move('take from a shared chest', 'take', 'guild', 2 * number + (round % 2), 16)
    await move('insert', 'insert', 'guild', 2 * (number + 1) + (round % 2), 16)
    await move('purchase', 'buy', 'shop', 0, 1)
  }
  await note('first logout', await ask('logOut'))
  await note('login', await ask('logIn'))
  const leavingMs = await ask('logOut')
  region = REGIONS[(number + 1) % REGIONS.length]!
  await note('logout elsewhere, then login', leavingMs + (await ask('logIn')))
  await note('logout', await ask('logOut'))
}
