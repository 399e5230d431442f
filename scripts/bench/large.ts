import { randomBytes } from 'node:crypto'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import { importCpuMs } from './large-import.js'
import type { LargeServerChild } from './large-server.js'
import type { Turns } from './large-turns.js'
import { IN_STOCK, KINDS } from './network-load.js'
import { milliseconds, rounded } from './report.js'

const STORAGES = Number(process.env.SILO_BENCH_STORAGES ?? 100_000)
/** A longer turn takes a noticeable part of a game's tick. */
const TURN_LIMIT_MS = 20
const SERVER = new URL(import.meta.resolve('./large-server.js'))

type Server = Child<LargeServerChild>
type Figures = Record<string, number>

/** What a large state costs a journalled server. It runs each step once, however many seconds are asked for. */
export const large: Benchmark = {
  description: 'memory, restart and longest turns with 3,000,000 entries; the CPU of importing the package',
  defaultSeconds: 60,
  run,
}

async function run(context: BenchmarkContext): Promise<Figures> {
  const { report, workplace } = context
  if (!Number.isSafeInteger(STORAGES) || STORAGES < 1)
    throw new Error('SILO_BENCH_STORAGES must be one positive whole number')
  const entries = STORAGES * KINDS
  report.line(
    `${entries.toLocaleString('en')} entries in ${STORAGES.toLocaleString('en')} storages of ${KINDS} kinds; ` +
      'all times are CPU time',
  )
  const secret = Uint8Array.from(randomBytes(32))
  const options = { serverId: 'holder', secret, dataDir: await workplace.directory('holder'), peers: [] }
  const results = new Results(context)

  const writer: Server = Child.start(workplace, SERVER)
  // Every start loads the encryption's addon and runs cold code, which is the floor for the turns of a restart.
  await writer.ask('watchTurns', TURN_LIMIT_MS)
  await writer.ask('start', options)
  results.turns('empty_start', 'while an empty server starts', await writer.ask('turns'))
  await writer.ask('stock', STORAGES)
  results.memory('written', 'after writing', await writer.ask('memory'))
  await writer.stop()

  const holder: Server = Child.start(workplace, SERVER)
  await holder.ask('watchTurns', TURN_LIMIT_MS)
  const address = await holder.ask('start', options)
  results.turns('load', 'while loading', await holder.ask('turns'))
  results.seconds('restart', 'restart, from the start of the process', await holder.ask('cpuSeconds'))
  results.memory('restarted', 'after the restart', await holder.ask('memory'))

  await holder.ask('watchTurns', TURN_LIMIT_MS)
  await holder.ask('snapshot')
  results.turns('snapshot', 'in a snapshot', await holder.ask('turns'))

  const fresh: Server = Child.start(workplace, SERVER)
  const dataDir = await workplace.directory('fresh')
  const goal = await holder.ask('position')
  for (const server of [holder, fresh]) await server.ask('watchTurns', TURN_LIMIT_MS)
  await fresh.ask('start', { serverId: 'fresh', secret, dataDir, peers: [address] })
  await fresh.ask('caughtUp', goal)
  results.turns('catch_up', 'of a fresh peer that catches up', await fresh.ask('turns'))
  results.turns('serve', 'of the server that feeds it', await holder.ask('turns'))
  results.seconds('catch_up', 'catching up, on the fresh peer', await fresh.ask('cpuSeconds'))

  for (const server of [holder, fresh]) {
    const held = await server.ask('total')
    if (held !== entries * IN_STOCK)
      throw new Error(`a server holds ${held} items instead of ${entries * IN_STOCK}`)
  }
  for (const server of [fresh, holder]) await server.stop()
  results.importing(await importCpuMs())
  return { entries, ...results.figures }
}

/** Prints each figure as soon as it is known, because the whole run takes a while. */
class Results {
  readonly figures: Figures = {}

  constructor(private readonly context: BenchmarkContext) {}

  memory(key: string, label: string, memory: { residentMb: number; collectedMb: number }): void {
    const [resident, collected] = [Math.round(memory.residentMb), Math.round(memory.collectedMb)]
    this.figures[`${key}_rss_mb`] = resident
    this.figures[`${key}_collected_rss_mb`] = collected
    this.print(`resident memory ${label}`, `${resident} MB, ${collected} MB after a collection`)
  }

  turns(key: string, label: string, { longestMs, overLimit }: Turns): void {
    this.figures[`${key}_turn_ms`] = rounded(longestMs, 1)
    this.print(`longest turn ${label}`, `${milliseconds(longestMs)}, ${overLimit} above ${TURN_LIMIT_MS} ms`)
  }

  seconds(key: string, label: string, seconds: number): void {
    this.figures[`${key}_cpu_s`] = rounded(seconds, 2)
    this.print(label, `${seconds.toFixed(2)} s`)
  }

  importing({ bareMs, packageMs }: { packageMs: number; bareMs: number }): void {
    this.figures.import_cpu_ms = Math.round(packageMs)
    this.figures.bare_node_cpu_ms = Math.round(bareMs)
    this.print(
      'a process that imports the package',
      `${milliseconds(packageMs)}, bare Node ${milliseconds(bareMs)}`,
    )
  }

  private print(label: string, value: string): void {
    this.context.report.line(`  ${label.padEnd(45)}  ${value}`)
  }
}
