/** `bench busy --servers`: what each role of a large, busy mesh uses. docs/operations/sizing.md has the results. */
import { type BenchmarkContext, UsageError } from '../benchmark.js'
import { Child } from '../child.js'
import { KEEPER_PLANS } from '../equal-servers.js'
import { rounded } from '../report.js'
import { median, percentile } from '../statistics.js'
import type { VirtualCaseChild } from './in-virtual-time.js'
import { playOnProcesses } from './on-processes.js'
import { type Case, GAMES, KEEPERS, type Outcome, ROLES, SYSTEMS, type Usage } from './setup.js'

const DEFAULT_SIZES = '10,17,30,50,100'
const DEFAULT_SYSTEMS = 'links'
/** The first takes borrow whole vaults. Real processes also have to compile their code, and a full state has as long for its many vaults. */
const WARM_UP_SECONDS = { virtual: 3, real: 20 } as const
const MAX_HEAP_FLAG = '--max-old-space-size=12000'

export const FLEET_FLAGS = {
  servers: `the sizes of large meshes to play instead, or 'all' for ${DEFAULT_SIZES}`,
  games: `with --servers: some of ${Object.keys(GAMES)} (default: both)`,
  systems: `with --servers: some of ${Object.keys(SYSTEMS)}; ratios are to the first (default: ${DEFAULT_SYSTEMS})`,
  time: 'with --servers: virtual, where the thread is modelled, or real, with a process for each server (default: virtual)',
  state:
    'with --servers: shrunken, with only the rates of the game, or full, which takes 3 GB at 30 (default: shrunken)',
  tiers: 'with --servers: the tiersAbove of all servers, which gives hubs to a smaller mesh',
} as const

export async function playFleets(context: BenchmarkContext): Promise<Record<string, unknown>> {
  const { flags, report, seconds, workplace } = context
  const sizes = (flags.servers === 'all' ? DEFAULT_SIZES : flags.servers!).split(',').map(Number)
  if (!sizes.every((size) => Number.isInteger(size) && size > KEEPERS && size < 1_000))
    throw new UsageError(`--servers: 'all', or whole numbers from ${KEEPERS + 1} to 999`)
  const games = namesOf('games', flags.games ?? String(Object.keys(GAMES)), GAMES)
  const systems = namesOf('systems', flags.systems ?? DEFAULT_SYSTEMS, SYSTEMS)
  const plans = namesOf('keepers', flags.keepers ?? 'named', KEEPER_PLANS)
  const variants = systems.flatMap((system) => plans.map((keepers) => ({ system, keepers })))
  const [time] = namesOf('time', flags.time ?? 'virtual', WARM_UP_SECONDS)
  const isFull = namesOf('state', flags.state ?? 'shrunken', { shrunken: true, full: true })[0] === 'full'
  if (time === 'virtual' && systems.some((system) => system === 'redis' || system === 'nats'))
    throw new UsageError('--systems: redis and nats need --time real')
  if (isFull && systems.includes('worlds')) throw new UsageError('--systems: worlds needs --state shrunken')
  if (flags.tiers !== undefined && !(/^\d+$/.test(flags.tiers) && Number(flags.tiers) >= 2))
    throw new UsageError('--tiers: a whole number from 2 on')
  const tiers = flags.tiers !== undefined && { tiersAbove: Number(flags.tiers) }
  const warmUpSeconds = WARM_UP_SECONDS[isFull ? 'real' : time!]

  const play = async (setup: Case): Promise<Outcome> => {
    if (time === 'real') return playOnProcesses(setup)
    const program = new URL(import.meta.resolve('./in-virtual-time.js'))
    const child = Child.start<VirtualCaseChild>(workplace, program, [MAX_HEAP_FLAG])
    return child.ask('play', setup).finally(() => child.stop())
  }
  report.line(
    isFull
      ? 'The state is full.'
      : "The state is shrunken to the game's rates, so memory and a server's own work are understated.",
  )
  const cases: unknown[] = []
  for (const game of games)
    for (const servers of sizes) {
      let firstThread: number | undefined
      for (const { keepers, system } of variants) {
        const setup = { servers, game, system, keepers, isFull, seconds, warmUpSeconds, ...tiers }
        const figures = figuresOf(await play(setup))
        const thread = Math.max(...Object.values(figures.roles).map((role) => role.thread_percent ?? 0))
        firstThread ??= thread
        const ratio = rounded(thread / firstThread, 2)
        report.line(
          `${servers} ${game} servers with ${KEEPER_PLANS[keepers]} on ${SYSTEMS[system]}; the busiest thread's ratio is ${ratio}`,
        )
        report.rows(rowsOf(figures))
        cases.push({ servers, game, system, keepers, ...figures, ratio })
      }
    }
  return { time, state: isFull ? 'full' : 'shrunken', cases }
}

function namesOf<Name extends string>(flag: string, text: string, known: Record<Name, unknown>): Name[] {
  const names = text.split(',')
  if (names.every((name) => Object.hasOwn(known, name))) return names as Name[]
  throw new UsageError(`--${flag}: some of ${Object.keys(known)}`)
}

export function figuresOf({ backendCpu, pace, savedMs, seenMs, usage, visibleMs }: Outcome) {
  const spread = (timesMs: readonly number[]) => ({
    p50: rounded(median(timesMs), 1),
    p99: rounded(percentile(timesMs, 0.99), 1),
  })
  const roles = ROLES.flatMap((role) => {
    const servers = usage.filter((each) => each.role === role)
    return servers.length > 0 ? [[role, meanOf(servers)] as const] : []
  })
  return {
    roles: Object.fromEntries(roles),
    pace: rounded(pace, 2),
    seen_ms: spread(seenMs),
    saved_ms: spread(savedMs),
    visible_ms: visibleMs ? spread(visibleMs) : null,
    backend_cpu_percent: backendCpu === undefined ? null : rounded(100 * backendCpu, 1),
  }
}

function meanOf(servers: readonly Usage[]) {
  const mean = (read: (usage: Usage) => number | undefined, unit: number) => {
    const values = servers.flatMap((usage) => read(usage) ?? [])
    return values.length > 0
      ? rounded(values.reduce((sum, value) => sum + value) / values.length / unit, 1)
      : null
  }
  return {
    count: servers.length,
    thread_percent: mean(({ thread }) => thread, 0.01),
    frames_per_s: mean(({ frames }) => frames, 1)!,
    in_kb_per_s: mean(({ bytesIn }) => bytesIn, 1e3),
    out_kb_per_s: mean(({ bytesOut }) => bytesOut, 1e3),
    disk_kb_per_s: mean(({ diskBytes }) => diskBytes, 1e3),
    disk_writes_per_s: mean(({ diskWrites }) => diskWrites, 1),
    heap_mb: mean(({ heapBytes }) => heapBytes, 1e6),
    resident_mb: mean(({ residentBytes }) => residentBytes, 1e6),
  }
}

function rowsOf(figures: ReturnType<typeof figuresOf>): [string, string][] {
  const { backend_cpu_percent, pace, roles, saved_ms, seen_ms, visible_ms } = figures
  const rows = Object.entries(roles).map(([role, mean]): [string, string] => {
    const parts = [
      `${mean.thread_percent} % of the thread`,
      `${mean.frames_per_s} frames/s`,
      `${mean.in_kb_per_s} kB/s in and ${mean.out_kb_per_s} out`,
      ...(mean.disk_kb_per_s === null ? [] : [`${mean.disk_kb_per_s} kB/s to disk`]),
      `${mean.heap_mb} MB of heap`,
      ...(mean.resident_mb === null ? [] : [`${mean.resident_mb} MB resident`]),
    ]
    return [`${role} (${mean.count})`, parts.join(', ')]
  })
  const times = { 'a player sees a move': seen_ms, 'a move is saved': saved_ms, 'others see it': visible_ms }
  for (const [label, ms] of Object.entries(times))
    if (ms) rows.push([label, `after ${ms.p50} ms, and ${ms.p99} at the 99th percentile`])
  if (backend_cpu_percent !== null) rows.push(['the backend', `${backend_cpu_percent} % of a core`])
  return [...rows, ['share of the due moves', String(pace)]]
}
