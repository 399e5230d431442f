import { type Command, Option } from 'commander'
import { ChaosInputError } from '../../chaos/input-error.js'
import { isInOwnNamespace, rerunInNamespace } from '../../platform/network-namespace.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import { ExitCode } from '../exit-codes.js'
import { addJson, type CommonOptions, wholeNumber } from './common.js'

interface RunCommandOptions extends CommonOptions {
  readonly all?: boolean
  readonly servers: number
  readonly seconds: number
  readonly seed: number
  readonly oldVaults?: number
  readonly out: string
  readonly backend?: string
  readonly saves?: 'postgres' | 'mariadb'
  readonly previous?: string
  readonly namespace?: boolean
}

const MIN_SERVERS = 2
const MAX_SERVERS = 30
const MIN_SECONDS = 5
const MAX_SECONDS = 24 * 60 * 60
/** Each server's final read lists every vault, and the history has to stay readable as one string. */
const MAX_OLD_VAULTS = 100_000
const DEFAULT_OUT = 'chaos-runs'

/** The option that the demo shares with chaos runs. */
export function savesOption(): Option {
  const meaning = "keep the players' saves in a private database (default: in a folder)"
  return new Option('--saves <type>', meaning).choices(['postgres', 'mariadb'])
}

export function addChaos(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const chaos = program.command('chaos').description('Run real servers with faults; judge the history')
  addRun(chaos, context, setExitCode)
  addList(chaos, context)
  addCompare(chaos, context)
  addReport(chaos, context, setExitCode)
}

function addRun(chaos: Command, context: CommandContext, setExitCode: (code: number) => void): void {
  const command = chaos
    .command('run')
    .argument('[scenario...]', 'names from `chaos list`, or paths of modules of your own')
    .description('Run scenarios on real processes')
    .option('--all', 'every scenario that comes with the package')
    .option('--servers <n>', 'how many', wholeNumber(MIN_SERVERS, MAX_SERVERS), 5)
    .option('--seconds <n>', 'how long the clients work', wholeNumber(MIN_SECONDS, MAX_SECONDS), 60)
    .option(
      '--old-vaults <n>',
      'full vaults at the beginning (default: as the scenario says)',
      wholeNumber(0, MAX_OLD_VAULTS),
    )
    .option('--seed <n>', 'seed for the workload and the faults', wholeNumber(0, 2 ** 31), 1)
    .option('--out <directory>', 'for histories and reports', DEFAULT_OUT)
    .addOption(
      new Option('--backend <type>', 'start a private one, and use it instead of links').choices([
        'redis',
        'postgres',
        'mariadb',
        'nats',
      ]),
    )
    .addOption(savesOption())
    .option('--previous <directory>', 'the built package of the previous release, for upgrades to start from')
    .option('--namespace', 'run in a network namespace, where the kernel can drop packets (Linux)')
  addJson(command).addHelpText(
    'after',
    `
Each server is a process with a data directory of its own. Each way between two servers goes through a proxy, which
delays, holds back and resets. Players log in, move items, hand them to each other and change servers. They and the
other clients on every server write down what they asked and what they were answered. The
verdict comes from this history alone. Exit code 0: all is well. 1: something is wrong, and the operations are named.
2: nothing is wrong, and the run shows too little to say more; or it could not be played.

Every few seconds each player changes servers, half of the time without logging out first. After a kill, clients retry
with the same operation ids. Scenarios that disturb the store of saves set callbackTimeoutMs to three seconds, so that a
short outage outlasts it. --all skips the scenarios that do not fit the other options. The scenario rolling-upgrade
needs --previous, and runs without players or keepers. A timeline marks the sides of a split as A and B.`,
  )
  command.action(async (names: string[], { all = false, json = false, ...options }: RunCommandOptions) => {
    if (all === names.length > 0) throw new UsageError('name one or more scenarios, or give --all')
    if (options.namespace && !isInOwnNamespace()) return setExitCode(await inNamespace(context))
    // Loaded on demand, because no other command needs the harness.
    const { runAll } = await import('../../chaos/run-all.js')
    const summary = await runAll(context, { names: all ? undefined : names, ...options })
    if (json) printJson(context.stdout, { ...summary })
    setExitCode(EXIT_CODES[summary.verdict])
  })
}

async function inNamespace(context: CommandContext): Promise<number> {
  const { release, signal } = context.interruption()
  try {
    return await rerunInNamespace(signal)
  } catch (cause) {
    throw new ChaosInputError(
      '--namespace needs Linux with unshare, ip and iptables, and root or user namespaces',
      { cause },
    )
  } finally {
    release()
  }
}

const EXIT_CODES = { pass: ExitCode.ok, fail: ExitCode.failed, unknown: ExitCode.unknown } as const

function addList(chaos: Command, context: CommandContext): void {
  addJson(chaos.command('list').description('Show the scenarios')).action(async ({ json }: CommonOptions) => {
    const { SCENARIOS } = await import('../../chaos/scenarios/all.js')
    const rows = SCENARIOS.map(({ name, title }) => ({ name, title }))
    if (json) printJson(context.stdout, rows)
    else
      printTable(
        context.stdout,
        ['scenario', 'what happens'],
        rows.map(({ name, title }) => [name, title]),
      )
  })
}

function addReport(chaos: Command, context: CommandContext, setExitCode: (code: number) => void): void {
  const command = chaos
    .command('report')
    .argument('<history>', 'a .jsonl file that `chaos run` has written')
    .description('Show the verdict on a history; write its report')
  addJson(command).action(async (path: string, { json = false }: CommonOptions) => {
    const { reportOn } = await import('../../chaos/run-all.js')
    const summary = await reportOn(context, path)
    if (json) printJson(context.stdout, { ...summary })
    setExitCode(EXIT_CODES[summary.verdict])
  })
}

function addCompare(chaos: Command, context: CommandContext): void {
  const command = chaos
    .command('compare')
    .argument('<first>', 'a .jsonl file that `chaos run` has written')
    .argument('<second>', 'another one')
    .description('Compare the figures of two runs')
  addJson(command).action(async (firstPath: string, secondPath: string, { json }: CommonOptions) => {
    const { readFigures } = await import('../../chaos/run-all.js')
    const [first, second] = [await readFigures(context, firstPath), await readFigures(context, secondPath)]
    const rows = Object.entries(first).map(([name, one]) => {
      const other = second[name]
      const ratio =
        typeof one === 'number' && typeof other === 'number' && one > 0 ? (other / one).toFixed(2) : ''
      return [name, String(one ?? ''), String(other ?? ''), ratio]
    })
    if (json) printJson(context.stdout, { first, second })
    else printTable(context.stdout, ['', 'first', 'second', 'second / first'], rows)
  })
}
