import { type Benchmark, type BenchmarkContext, UsageError } from './benchmark.js'
import { CentralPool, POOL_SETTINGS } from './factory/central-pool.js'
import { buildFloor, LAYOUTS, producersAmong, SUPPLIES } from './factory/layouts.js'
import { startMesh, WAYS } from './factory/on-mesh.js'
import { type Figures, runFactory } from './factory/run.js'
import { type Report, rounded } from './report.js'

type Flags = BenchmarkContext['flags']
type Supply = keyof typeof SUPPLIES
type System = (typeof SYSTEMS)[number]
type Settings = ReturnType<typeof settingsOf>
type Rows = Partial<Record<System, Partial<Record<Supply, Figures>>>>

const SYSTEMS = ['central', 'mesh'] as const
/** With plenty, only the cost is of interest, and a minute shows it. */
const MOST_SECONDS_OF_PLENTY = 60
const COLUMNS: readonly (keyof Figures)[] = [
  'jain',
  'worst_share',
  'trick_share',
  'demand_met',
  'delivered',
  'idle_s',
  'kb_per_s',
  'frames_per_s',
  'cpu_ms_per_s',
]
const COSTS = ['kb_per_s', 'frames_per_s', 'cpu_ms_per_s'] as const
const OWN_LOOPS: readonly (keyof typeof WAYS)[] = ['extract', 'try', 'take']
const LABEL_WIDTH = 20

/**
 * How fairly and cheaply machines on many servers share what a few servers produce, beside a central pool that divides evenly. It
 * runs in virtual time, so all figures but the CPU depend on the seed and not on the machine. README.md beside this file has
 * the method.
 */
export const factory: Benchmark = {
  description: 'how machines on many servers share scarce items, and what that costs, beside a central pool',
  defaultSeconds: 300,
  flags: {
    servers: 'how many, of which up to three produce; default 11',
    kinds: 'how many kinds of items; default 200',
    rtt: 'the round trip between servers in ms; default a local network',
    way: `how the items move: ${namesOf(WAYS).join(', ')}; default hoppers`,
    machines: `${namesOf(LAYOUTS).join(', ')}; default equal`,
    supply: `a list of ${namesOf(SUPPLIES).join(', ')}; default both`,
    systems: `a list of ${SYSTEMS.join(', ')}; default all`,
    warm: 'the seconds before the measurement; default 20',
    seed: 'default 1',
  },
  async run({ flags, report, seconds }) {
    const settings = settingsOf(flags, seconds)
    const supplies = listOf(flags, 'supply', namesOf(SUPPLIES))
    const systems = listOf(flags, 'systems', SYSTEMS)
    report.line(describe(settings))
    if (systems.includes('central')) report.line(`central: ${POOL_SETTINGS}`)
    report.line(tableLine('', COLUMNS))

    const rows: Rows = {}
    for (const system of systems) {
      for (const supply of supplies) {
        const figures = await measure(system, supply, settings)
        rows[system] = { ...rows[system], [supply]: figures }
        const cells = COLUMNS.map((column) => String(figures[column] ?? '-'))
        report.line(tableLine(`${system}, ${supply}`, cells))
      }
    }
    return { settings, central: POOL_SETTINGS, rows, ratios: reportRatios(rows, report) }
  },
}

async function measure(system: System, supply: Supply, settings: Settings): Promise<Figures> {
  const floor = buildFloor({ ...settings, supply })
  const seconds = supply === 'plenty' ? Math.min(settings.seconds, MOST_SECONDS_OF_PLENTY) : settings.seconds
  globalThis.gc?.()
  await using logistics =
    system === 'central' ? new CentralPool(floor, settings.roundTripMs) : await startMesh(floor, settings)
  return await runFactory(floor, logistics, { ...settings, seconds })
}

/** Compares the cost of scarcity with that of plenty, and that of the mesh with that of the central pool. */
function reportRatios(rows: Rows, report: Report): Record<string, Record<string, number>> {
  const ratios: Record<string, Record<string, number>> = {}
  const compare = (label: string, ours: Figures | undefined, other: Figures | undefined) => {
    if (!ours || !other) return
    const [bytes, frames, cpu] = COSTS.map((cost) => rounded(ours[cost] / other[cost], 2))
    ratios[label] = { bytes: bytes!, frames: frames!, cpu: cpu! }
    report.line(`${label}: ${bytes} times the bytes, ${frames} times the frames, ${cpu} times the CPU`)
  }
  compare('mesh, scarce against plenty', rows.mesh?.scarce, rows.mesh?.plenty)
  for (const supply of namesOf(SUPPLIES))
    compare(`mesh against central, ${supply}`, rows.mesh?.[supply], rows.central?.[supply])
  return ratios
}

function describe({ kinds, machines, roundTripMs, seconds, servers, way }: Settings): string {
  const network = roundTripMs === undefined ? 'a local network' : `round trips of ${roundTripMs} ms`
  return `${servers} servers (${producersAmong(servers)} producing), ${kinds} kinds, ${network}, way ${way}, machines ${machines}, ${seconds} s of virtual time`
}

function tableLine(label: string, cells: readonly string[]): string {
  const aligned = cells.map((cell, index) => cell.padStart(Math.max(COLUMNS[index]!.length, 5)))
  return `  ${label.padEnd(LABEL_WIDTH)}${aligned.join('  ')}`
}

function settingsOf(flags: Flags, seconds: number) {
  if (seconds < 5)
    throw new UsageError('--seconds: at least 5, because a cycle of the factory takes a second')
  const way = oneOf('way', flags.way ?? 'hoppers', namesOf(WAYS))
  const machines = oneOf('machines', flags.machines ?? 'equal', namesOf(LAYOUTS))
  if ('trick' in LAYOUTS[machines] && !OWN_LOOPS.includes(way))
    throw new UsageError(
      `--machines ${machines}: needs a game's own loop, so add --way ${OWN_LOOPS.join(' or ')}`,
    )
  return {
    servers: wholeNumber(flags, 'servers', 2, 100) ?? 11,
    kinds: wholeNumber(flags, 'kinds', 1, 10_000) ?? 200,
    roundTripMs: wholeNumber(flags, 'rtt', 0, 1_000),
    way,
    machines,
    warmUpSeconds: wholeNumber(flags, 'warm', 0, 3_600) ?? 20,
    seed: wholeNumber(flags, 'seed', 1, Number.MAX_SAFE_INTEGER) ?? 1,
    seconds,
  }
}

function wholeNumber(flags: Flags, flag: string, least: number, most: number): number | undefined {
  const text = flags[flag]
  if (text === undefined) return undefined
  if (!/^\d+$/.test(text) || Number(text) < least || Number(text) > most)
    throw new UsageError(`--${flag}: a whole number from ${least} to ${most}`)
  return Number(text)
}

function oneOf<Name extends string>(flag: string, word: string, known: readonly Name[]): Name {
  const name = known.find((each) => each === word)
  if (name === undefined) throw new UsageError(`--${flag}: ${word} is none of ${known.join(', ')}`)
  return name
}

function listOf<Name extends string>(flags: Flags, flag: string, known: readonly Name[]): readonly Name[] {
  return flags[flag]?.split(',').map((word) => oneOf(flag, word, known)) ?? known
}

function namesOf<Name extends string>(table: Readonly<Record<Name, unknown>>): Name[] {
  return Object.keys(table) as Name[]
}
