import { type Command, InvalidArgumentError as CommanderArgumentError } from 'commander'
import { ControlClient } from '../../admin/client.js'
import { NoNodeError } from '../../admin/errors.js'
import { type Given, routes } from '../../admin/routes.js'
import { toWire } from '../../admin/wire.js'
import type { Disk } from '../../base/ports/environment.js'
import { isoDateMs, isoTime } from '../../base/util/time-text.js'
import { readLedger } from '../../durable/ledger/file-store.js'
import { checkQuery, MAX_LIMIT } from '../../durable/ledger/query.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson } from '../../terminal/output.js'
import { findDataDir } from '../data-directory.js'
import { UsageError } from '../errors.js'
import { SPAN_EXAMPLES, spanMs } from '../span.js'
import { addClientOptions, type CommonOptions, wholeNumber } from './common.js'

interface LedgerCommandOptions extends CommonOptions {
  readonly item?: string
  readonly storage?: string
  readonly by?: string
  readonly since?: Since
  readonly limit: number
  readonly follow?: boolean
}

/** Computes the start time, in milliseconds, from the current wall time. */
type Since = (nowMs: number) => number

type Entry = Given<'ledger'>
type Gap = Extract<Entry, { type: 'gap' }>

const DEFAULT_LIMIT = 100
/** How wide a column is unless its text is longer. */
const WIDTHS = [10, 12, 30, 8, 20]

export function addLedger(program: Command, context: CommandContext): void {
  const command = program
    .command('ledger')
    .description('Show who did what on one server, and how it ended')
    .option('--item <item>', 'only that item')
    .option('--storage <id>', 'only that storage')
    .option('--by <who>', 'only the operations of this actor, as named by the game server')
    .option(
      '--since <time>',
      'only what was done since: a span like 90s, 15m, 2h, 7d, or a date like 2026-11-27',
      since,
    )
    .option(
      '--limit <n>',
      'show only this many of the newest lines',
      wholeNumber(1, MAX_LIMIT),
      DEFAULT_LIMIT,
    )
    .option('--follow', 'continue with new lines, until Ctrl-C')
  addClientOptions(command).addHelpText(
    'after',
    `
Each server keeps the ledger of what was done through it (config.json: "ledger"); it is not replicated. A line is
written when its operation is durable. Where lines are missing (a crash, an overload, a full disk) a gap says so.
Without a running server the files in the data directory are read. With --json one object a line.`,
  )
  command.action((options: LedgerCommandOptions) => showLedger(context, options))
}

async function showLedger(context: CommandContext, options: LedgerCommandOptions): Promise<void> {
  const { stdout, stderr, variables, environment } = context
  const dataDir = await findDataDir(options.dataDir, context)
  const { by, follow = false, item, limit, storage } = options
  const sinceMs = options.since?.(environment.clock.wallMs())
  const asked = {
    ...(item !== undefined && { item }),
    ...(storage !== undefined && { storage }),
    ...(by !== undefined && { by }),
    ...(sinceMs !== undefined && { sinceMs }),
    limit,
  }
  const paint = painter(stdout, variables)
  const print = (entry: Entry) => {
    if (options.json) printJson(stdout, entry)
    else if (entry.type === 'gap') stdout.write(`${paint(describeGap(entry), 'doubtful')}\n`)
    else stdout.write(`${describeLine(entry)}\n`)
  }
  const { signal, release } = context.interruption()
  let printed = 0
  try {
    const client = new ControlClient(routes, dataDir)
    const input = { item, storage, by, since_ms: sinceMs, limit, follow }
    const entries = follow ? client.follow('ledger', input, signal) : client.stream('ledger', input)
    for await (const entry of entries) {
      print(entry)
      printed += 1
    }
  } catch (error) {
    if (!(error instanceof NoNodeError) || follow || printed > 0) throw error
    if (!(await isDirectory(environment.disk, dataDir))) {
      const advice = 'give --data-dir the directory of a server, like data/lobby-1'
      throw new UsageError(`there is no directory ${dataDir}: ${advice}`)
    }
    stderr.write('no node is running here; reading the ledger from its files\n')
    const kept = await readLedger(environment.disk, dataDir, limit, checkQuery(asked))
    for await (const entry of kept) print(toWire(entry))
  } finally {
    release()
  }
}

async function isDirectory(disk: Disk, path: string): Promise<boolean> {
  return disk.list(path).then(
    () => true,
    () => false,
  )
}

function describeLine(line: Exclude<Entry, Gap>): string {
  const { type, storage, world, item, amount, by, outcome, code, kind, withdrawal_id, operation_id } = line
  const place = world === null ? storage : `${storage} (${world})`
  const columns = [type, place, item, amount, by ?? '-']
  const details = [
    kind === 'provisional' && 'provisional',
    code !== null && code,
    withdrawal_id !== null && `withdrawal ${withdrawal_id}`,
    operation_id !== null && `operation ${operation_id}`,
  ].filter((detail) => detail !== false)
  const padded = columns.map((text, position) => text.padEnd(WIDTHS[position]!))
  return `${timeOf(line)}  ${[...padded, outcome, ...details].join('  ')}`
}

function describeGap(gap: Gap): string {
  const count = gap.missing === null ? 'lines may be missing' : `${gap.missing} lines are missing`
  return `${timeOf(gap)}  -- ${count}: ${gap.reason}`
}

function timeOf({ time_ms: timeMs }: Entry): string {
  return isoTime(timeMs)
}

function since(text: string): Since {
  const agoMs = spanMs(text)
  if (agoMs !== undefined) return (nowMs) => nowMs - agoMs
  const timeMs = isoDateMs(text)
  if (timeMs !== undefined) return () => timeMs
  throw new CommanderArgumentError(
    `${SPAN_EXAMPLES}, or a date like 2026-11-27 or 2026-11-27T18:00:00Z expected.`,
  )
}
