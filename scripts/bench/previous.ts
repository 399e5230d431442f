import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import { ratePerSecond } from './load.js'
import type { PreviousServerChild, PreviousServerOptions } from './previous-server.js'
import { perSecond, rounded } from './report.js'
import { median, percentile } from './statistics.js'
import { startOurs } from './strong.js'
import { Workplace } from './workplace.js'

const THIS_BUILD = new URL('../../', import.meta.url)
/** Short, because a shared machine changes its speed from second to second. */
const TURN_MS = 200
/** Each process compiles its code differently, so the turns are spread over several pairs of processes. */
const STARTS = 3

interface Entrant {
  /** Works for so long, and resolves with the operations a second. */
  rate(spanMs: number): Promise<number>
  verify?(): Promise<void>
}

interface Load {
  readonly warmUpMs: number
  start(context: BenchmarkContext, build: URL): Promise<Entrant>
}

const LOADS: Readonly<Record<string, Load>> = {
  local: oneServer('deposits'),
  withdraw: oneServer('withdrawals'),
  strong: {
    warmUpMs: 8_000,
    async start(context, build) {
      const group = await startOurs(context, new URL('scripts/bench/strong-server.js', build))
      return {
        rate: async (spanMs) =>
          ratePerSecond(await group.run({ kind: 'put', inFlight: 64, seconds: spanMs / 1000 })),
      }
    },
  },
}

/** Two builds take turns, each in processes of its own. A ratio above 1 says that this build is faster. */
export const previous: Benchmark = {
  description: 'local, withdraw and strong, compared with the built clone that SILO_BENCH_PREVIOUS names',
  defaultSeconds: 60,
  async run(context) {
    const root = process.env.SILO_BENCH_PREVIOUS
    if (!root) throw new Error('set SILO_BENCH_PREVIOUS to a clone of another commit, after `npm ci` there')
    const builds = [THIS_BUILD, pathToFileURL(join(root, 'dist/'))]
    const seconds = context.seconds / Object.keys(LOADS).length / STARTS
    const result: Record<string, number> = {}
    for (const [name, load] of Object.entries(LOADS)) {
      const pairs: Pair[] = []
      for (let start = 0; start < STARTS; start++)
        pairs.push(...(await takeTurns({ ...context, seconds }, load, builds)))
      const ratios = pairs.map(([now, before]) => now / before)
      const [now, before] = [0, 1].map((side) => perSecond(median(pairs.map((pair) => pair[side]!))))
      const [low, high] = [0.25, 0.75].map((share) => percentile(ratios, share).toFixed(2))
      const ratio = rounded(median(ratios), 2)
      context.report.line(`${name}: ${now}, before ${before}; ratio ${ratio}, quartiles ${low} and ${high}`)
      result[`${name}_ratio`] = ratio
    }
    return result
  },
}

type Pair = readonly [now: number, before: number]

async function takeTurns(context: BenchmarkContext, load: Load, builds: readonly URL[]): Promise<Pair[]> {
  const workplace = await Workplace.create()
  try {
    const entrants: Entrant[] = []
    for (const build of builds) entrants.push(await load.start({ ...context, workplace }, build))
    for (const entrant of entrants) await entrant.rate(load.warmUpMs)
    const pairs: Pair[] = []
    while (pairs.length * 2 * TURN_MS < context.seconds * 1000)
      pairs.push([await entrants[0]!.rate(TURN_MS), await entrants[1]!.rate(TURN_MS)])
    for (const entrant of entrants) await entrant.verify?.()
    return pairs
  } finally {
    await workplace.close()
  }
}

function oneServer(workload: PreviousServerOptions['workload']): Load {
  return {
    warmUpMs: 1_000,
    async start({ workplace }, build) {
      const child = Child.start<PreviousServerChild>(
        workplace,
        new URL(import.meta.resolve('./previous-server.js')),
      )
      await child.ask('start', { build: build.href, workload, dataDir: await workplace.directory('journal') })
      return { rate: (spanMs) => child.ask('rate', spanMs), verify: () => child.ask('verify') }
    },
  }
}
