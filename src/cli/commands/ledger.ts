import { type Command, InvalidArgumentError as CommanderArgumentError, Option } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import type { Given } from '../../admin/routes.js'
import { toWire } from '../../admin/wire.js'
import type { Disk } from '../../base/ports/environment.js'
import { SPAN_EXAMPLES, spanMs } from '../../base/util/span.js'
import { isoDateMs, isoTime } from '../../base/util/time-text.js'
import { readLedger } from '../../durable/ledger/file-store.js'
import { checkQuery, type LedgerOptions, MAX_LIMIT } from '../../durable/ledger/query.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson } from '../../terminal/output.js'
import { allPlain } from '../../terminal/visible.js'
import { findDataDir } from '../data-directory.js'
import { UsageError } from '../errors.js'
import { ExitCode } from '../exit-codes.js'
import { addClientOptions, addTimeout, ask, type TimedOptions, wholeNumber, withClient } from './common.js'

interface LedgerCommandOptions extends TimedOptions {
  readonly item?: string
  readonly storage?: string
  readonly by?: string
  readonly since?: Since
  readonly limit: number
  readonly follow?: boolean
  readonly all?: boolean
  readonly exact?: boolean
}

/** Computes the start time, in milliseconds, from the current wall time. */
type Since = (nowMs: number) => number

type Entry = Given<'ledger'>
type Gap = Extract<Entry, { type: 'gap' }>

const SHORTFALLS = {
  unreachable: 'did not answer: this server cannot reach it, so its lines are missing',
  silent: 'did not answer in time or runs an earlier version, so its lines are missing',
  'no-ledger': 'keeps no ledger',
  truncated: 'has older lines that did not fit into its answer: narrow the search',
} as const

const DEFAULT_LIMIT = 100
/** How wide a column is unless its text is longer. */
const WIDTHS = [10, 12, 30, 8, 20]

export function addLedger(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program
    .command('ledger')
    .description('Show who did what, on one server or on all')
    .addOption(new Option('--all', 'ask all servers, and merge their lines by time').conflicts('follow'))
    .option('--item <item>', 'only that item, with all of its variants')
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
    .option('--exact', 'match names exactly: no other case, no variants, no `player:` before a name')
    .option('--follow', 'continue with new lines, until Ctrl-C')
  addClientOptions(addTimeout(command)).addHelpText(
    'after',
    `
Each server keeps the ledger of what was done through it (config.json: "ledger"); it is not replicated. A line is
written when its operation is durable. Where lines are missing (a crash, an overload, a full disk) a gap says so.
Without a running server the files in the data directory are read. With --json one object a line.
With --all the servers whose lines are missing are named on stderr, and the exit code is 75 if one did not answer.`,
  )
  command.action(async (options: LedgerCommandOptions) => {
    if (options.all) setExitCode(await showAllLedgers(context, options))
    else await showLedger(context, options)
  })
}

function queryOf(
  { environment }: CommandContext,
  { by, exact, item, limit, since, storage }: LedgerCommandOptions,
) {
  return { item, storage, by, since_ms: since?.(environment.clock.wallMs()), loose: !exact, limit }
}

function print(
  { stdout, variables }: CommandContext,
  json: boolean | undefined,
  entry: Entry,
  server = '',
): void {
  if (json) printJson(stdout, entry)
  else if (entry.type !== 'gap') stdout.write(`${timeOf(entry)}  ${server}${describeLine(entry)}\n`)
  else
    stdout.write(
      `${painter(stdout, variables)(`${timeOf(entry)}  ${server}${describeGap(entry)}`, 'doubtful')}\n`,
    )
}

async function showAllLedgers(context: CommandContext, options: LedgerCommandOptions): Promise<number> {
  const { timeoutMs } = options
  const query = { ...queryOf(context, options), timeout_ms: timeoutMs }
  const { entries, servers } = await ask(context, options, 'ledger_mesh', query, timeoutMs)
  const width = Math.max(...servers.map(({ server_id }) => server_id.length)) + 2
  for (const entry of entries) print(context, options.json, entry, entry.server_id.padEnd(width))
  if (entries.every(({ type }) => type === 'gap'))
    context.stderr.write('no matching line on the servers that answered\n')
  for (const { server_id, state } of servers)
    if (state !== 'answered') context.stderr.write(`${server_id} ${SHORTFALLS[state]}\n`)
  const isMissing = servers.some(({ state }) => state === 'unreachable' || state === 'silent')
  return isMissing ? ExitCode.tryAgain : ExitCode.ok
}

async function showLedger(context: CommandContext, options: LedgerCommandOptions): Promise<void> {
  const { stderr, environment } = context
  const dataDir = await findDataDir(options.dataDir, context)
  const { follow = false, json } = options
  const query = queryOf(context, options)
  const { signal, release } = context.interruption()
  let printed = 0
  let matched = 0
  const show = (entry: Entry) => {
    print(context, json, entry)
    printed += 1
    if (entry.type !== 'gap') matched += 1
  }
  try {
    await withClient(context, options, async (client) => {
      const input = { ...query, follow }
      for await (const entry of follow
        ? client.follow('ledger', input, signal)
        : client.stream('ledger', input))
        show(entry)
    })
  } catch (error) {
    if (!(error instanceof NoNodeError) || follow || printed > 0) throw error
    if (!(await isDirectory(environment.disk, dataDir))) {
      const advice = 'give --data-dir the directory of a server, like data/lobby-1'
      throw new UsageError(`there is no directory ${dataDir}: ${advice}`)
    }
    stderr.write('no node is running here; reading the ledger from its files\n')
    const filter = checkQuery({ ...query, sinceMs: query.since_ms } as LedgerOptions)
    for await (const entry of await readLedger(environment.disk, dataDir, query.limit, filter))
      show(json ? toWire(entry) : allPlain(toWire(entry)))
  } finally {
    release()
  }
  if (!json && !follow)
    stderr.write(
      `${matched === 0 ? 'no matching line in' : 'this is'} the ledger of this server alone; --all asks every server\n`,
    )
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
  return [...padded, outcome, ...details].join('  ')
}

function describeGap(gap: Gap): string {
  const count = gap.missing === null ? 'lines may be missing' : `${gap.missing} lines are missing`
  return `-- ${count}: ${gap.reason}`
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
