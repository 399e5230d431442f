import { type Command, InvalidArgumentError as CommanderArgumentError, Option } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import { SUM_ORDERS } from '../../admin/routes/reports.js'
import { toWire } from '../../admin/wire.js'
import type { Disk } from '../../base/ports/environment.js'
import { parseConfig, readConfigFile } from '../../data-directory/config-file.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { readLedger } from '../../durable/ledger/file-store.js'
import { checkQuery, type LedgerOptions, MAX_LIMIT } from '../../durable/ledger/query.js'
import type { CommandContext } from '../../terminal/context.js'
import { allPlain } from '../../terminal/visible.js'
import { UsageError } from '../errors.js'
import { ItemDisplay } from '../item-display.js'
import { showAllLedgers, showSums } from '../ledger/all-servers.js'
import { hintAtNamesakes, requireOneStorage } from '../ledger/namesakes.js'
import { type Entry, printEntry } from '../ledger/print-entry.js'
import {
  addClientOptions,
  addTimeout,
  collect,
  type TimedOptions,
  wholeNumber,
  withClient,
} from './common.js'
import { addLedgerFilter, type LedgerFilterOptions, ledgerFilterOf } from './ledger-filter.js'

interface LedgerCommandOptions extends TimedOptions, LedgerFilterOptions {
  readonly pattern?: string
  readonly limit: number
  readonly follow?: boolean
  readonly deals?: boolean
  readonly all?: boolean
  readonly before?: string
  readonly sum?: readonly string[]
  readonly sort?: (typeof SUM_ORDERS)[number]
}

type Query = ReturnType<typeof ledgerFilterOf> & {
  readonly pattern: string | undefined
  readonly deals?: boolean
  readonly limit: number
}

const DEFAULT_LIMIT = 100
const GROUPS = new Map([
  ['player', 'player'],
  ['by', 'by'],
  ['item', 'item'],
  ['storage', 'storage'],
])

export function addLedger(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program
    .command('ledger')
    .description('Show who did what, on one server or on all')
    .addOption(new Option('--all', 'ask all servers, and merge their lines by time').conflicts('follow'))
  addLedgerFilter(command)
    .option(
      '--pattern <pattern>',
      "only items with this part of their data, also inside boxes, like '*{serial:17}'",
    )
    .addOption(new Option('--deals', 'also show what players have given and got in deals').conflicts('sum'))
    .addOption(
      new Option(
        '--sum <groups>',
        "add up all servers' lines by player, item, storage, or several like player,storage",
      )
        .argParser(groupsOf)
        .conflicts(['follow', 'before']),
    )
    .addOption(
      new Option('--sort <order>', 'whether --sum begins with the largest net deposit or withdrawal').choices(
        SUM_ORDERS,
      ),
    )
    .option(
      '--limit <n>',
      'show only this many of the newest lines, or of the sums',
      wholeNumber(1, MAX_LIMIT),
      DEFAULT_LIMIT,
    )
    .addOption(
      new Option('--before <cursor>', 'show the next page of --all, which has older lines').conflicts(
        'follow',
      ),
    )
    .option('--follow', 'continue with new lines, until Ctrl-C')
  addClientOptions(addTimeout(command)).addHelpText(
    'after',
    `
Each server keeps the ledger of what was done through it (config.json: "ledger"); keepers hold copies. A line is
written when its operation is durable. Where lines are missing (a crash, an overload, a full disk) a gap says so.
Without a running server the files in the data directory are read. With --json one object a line.
With --all or --sum, whatever an answer leaves out is named on stderr,
and the exit code is 75 if a server did not answer.`,
  )
  command.action(async (options: LedgerCommandOptions) => {
    const { all, before, deals, limit, pattern, sort, sum } = options
    if (sort && !sum) throw new UsageError('--sort needs --sum, whose rows it orders')
    const query = { ...ledgerFilterOf(context, options), pattern, limit, ...(deals && { deals }) }
    await withClient(context, options, (client) => requireOneStorage(client, query)).catch(
      (error: unknown) => {
        // Without a server, this command reads the files itself, or reports that below.
        if (!(error instanceof NoNodeError)) throw error
      },
    )
    if (sum) setExitCode(await showSums(context, options, { ...query, order: sort }, sum))
    else if (all || before !== undefined)
      setExitCode(await showAllLedgers(context, options, { ...query, before }))
    else if (options.follow) await followLedger(context, options, query)
    else await showLedger(context, options, query)
  })
}

async function followLedger(context: CommandContext, options: TimedOptions, query: Query): Promise<void> {
  const { signal, release } = context.interruption()
  await withClient(context, options, async (client) => {
    const display = options.json ? undefined : await ItemDisplay.of(client)
    for await (const entry of client.follow('ledger', { ...query, follow: true }, signal))
      await printEntry(context, display, entry)
  }).finally(release)
}

async function showLedger(context: CommandContext, options: TimedOptions, query: Query): Promise<void> {
  // One more line shows whether any are left out.
  const asked = { ...query, limit: Math.min(query.limit + 1, MAX_LIMIT) }
  const { display, entries } = await withClient(context, options, async (client) => ({
    entries: await collect(client.stream('ledger', asked)),
    display: options.json ? undefined : await ItemDisplay.of(client),
  })).catch((error: unknown) => {
    if (!(error instanceof NoNodeError)) throw error
    return readFiles(context, options, asked)
  })
  const shown = entries.slice(-query.limit)
  for (const entry of shown) await printEntry(context, display, entry)
  const isEmpty = shown.every(({ type }) => type === 'gap')
  if (!options.json)
    context.stderr.write(
      `${isEmpty ? 'no matching line in' : 'this is'} the ledger of this server alone; --all asks every server\n`,
    )
  if (isEmpty && !options.json) hintAtNamesakes(context.stderr, query)
  if (entries.length === asked.limit)
    context.stderr.write('older lines are left out: raise --limit, give --until, or page with --all\n')
}

async function readFiles(context: CommandContext, options: TimedOptions, query: Query) {
  const { disk } = context.environment
  const dataDir = await findDataDir(options.dataDir, context)
  if (!(await isDirectory(disk, dataDir))) {
    const advice = 'give --data-dir the directory of a server, like data/lobby-1'
    throw new UsageError(`there is no directory ${dataDir}: ${advice}`)
  }
  context.stderr.write('no node is running here; reading the ledger from its files\n')
  // An embedded node has no config file, and a broken one must not hide the ledger.
  const config = await readConfigFile(disk, dataDir)
    .then((file) => file && parseConfig(dataDir, file.text))
    .catch(() => undefined)
  const range = { sinceMs: query.since_ms, untilMs: query.until_ms }
  const filter = checkQuery({ ...query, ...range } as LedgerOptions, {
    namespace: config?.item_namespace,
  })
  const entries: Entry[] = (await collect(await readLedger(disk, dataDir, query.limit, filter))).map(toWire)
  if (options.json) return { entries, display: undefined }
  const display = new ItemDisplay(Object.entries(config?.item_scales ?? {}), config?.item_namespace)
  return { entries: allPlain(entries), display }
}

async function isDirectory(disk: Disk, path: string): Promise<boolean> {
  return disk.list(path).then(
    () => true,
    () => false,
  )
}

function groupsOf(text: string): string[] {
  return text.split(',').map((name) => {
    const group = GROUPS.get(name)
    if (group === undefined) throw new CommanderArgumentError('player, item or storage expected.')
    return group
  })
}
