import { type Command, Option } from 'commander'
import { PRIVATE_BACKENDS } from '../../chaos/backends/private-backend.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { ExitCode } from '../exit-codes.js'
import { savesOption } from './chaos.js'
import { addJson, type CommonOptions, wholeNumber } from './common.js'

interface DemoCommandOptions extends CommonOptions {
  readonly dashboard?: boolean
  readonly seconds?: number
  readonly seed: number
  readonly keep?: boolean
  readonly backend?: string
  readonly saves?: 'postgres' | 'mariadb'
}

const DEFAULT_SECONDS = 14
/** Setup and judging add a few seconds, so these limits keep the whole demo under a minute. */
const MIN_SECONDS = 2
const MAX_SECONDS = 45

export function addDemo(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program
    .command('demo')
    .description('Run three servers with faults; check every item')
    .option(
      '--seconds <n>',
      `how long the players play (default: ${DEFAULT_SECONDS}, and ${MAX_SECONDS} with --dashboard)`,
      wholeNumber(MIN_SECONDS, MAX_SECONDS),
    )
    .option('--seed <n>', 'seed for the workload, the partitions and the crashes', wholeNumber(0, 2 ** 31), 1)
    .addOption(
      new Option('--backend <type>', 'no links: the servers share a private server of that type').choices(
        Object.keys(PRIVATE_BACKENDS),
      ),
    )
    .addOption(savesOption())
    .option('--dashboard', 'print the address of a live dashboard that shows the run')
    .option('--keep', 'keep the data directories and operation logs')
  addJson(command).addHelpText(
    'after',
    `
Three processes on loopback share their storages. Players log in, use vaults and a shop, hand items to each other and
change servers. Farms deposit and withdraw without sessions; builders put items into chests, and transfers move them on. Meanwhile a
link is cut and healed, and a server is killed with SIGKILL and started again. Each server writes down, outside of
the mesh, what was acknowledged; the verdict compares that with all inventories and storages. With --json the last
line of stdout is one object. Exit code 0 only if all servers became equal and nothing was lost or duplicated.
With --backend the servers have no links. The demo starts that backend itself, and kills and restarts it instead of a link.
There must also have been something to lose: every server has played and built, and transfers have moved items.
The field items_moved is a lower bound on those items.`,
  )
  command.action(async (options: DemoCommandOptions) => {
    const { backend, saves, dashboard = false, seed, keep = false, json = false } = options
    const seconds = options.seconds ?? (dashboard ? MAX_SECONDS : DEFAULT_SECONDS)
    // Loaded on demand, because no other command needs the harness.
    const { runDemo } = await import('../../chaos/demo/run-demo.js')
    const { isGood, printReport, toJson } = await import('../../chaos/demo/report.js')
    const result = await runDemo(context, {
      ...(backend && { backend }),
      ...(saves && { saves }),
      dashboard,
      seconds,
      seed,
      keep,
    })
    printReport(json ? context.stderr : context.stdout, context.variables, result)
    if (json) printJson(context.stdout, { ...toJson(result) })
    setExitCode(isGood(result) ? ExitCode.ok : ExitCode.failed)
  })
}
