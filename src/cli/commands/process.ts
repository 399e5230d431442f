import type { Command } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import { ReportedError } from '../../admin/problem.js'
import type { Given } from '../../admin/routes.js'
import { OverloadedError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ExitCode } from '../exit-codes.js'
import { addClientOptions, ask, type CommonOptions } from './common.js'

interface StopOptions extends CommonOptions {
  readonly keepRights?: true
}

const STOP_MS = 60_000
const LOOK_MS = 100

export function addDashboard(program: Command, context: CommandContext): void {
  const command = program.command('dashboard').description('Print the address of the live dashboard')
  addClientOptions(command).action(async (options: CommonOptions) => {
    const dashboard = await ask(context, options, 'dashboard', {})
    if (options.json) return printJson(context.stdout, dashboard)
    context.stdout.write(`${dashboard.url}\n`)
    context.stderr.write('Anyone with this address can read all storages and ledgers.\n')
  })
}

export function addStop(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  addClientOptions(program.command('stop').description('End a running server cleanly, and wait for it'))
    .option('--keep-rights', 'hand nothing to the keepers, as when all servers stop')
    .addHelpText(
      'after',
      '\nIt has the effect of SIGTERM: the server stays a member, and hands its rights to the keepers, if any are running.\nIt fails, and names the players, if their last saves could not be stored.\nCompare `hand-over` and `leave`.',
    )
    .action(async (options: StopOptions) => setExitCode(await stop(context, options)))
}

/** Returns the exit code. */
async function stop(context: CommandContext, options: StopOptions): Promise<number> {
  const { clock, scheduler } = context.environment
  const { server_id } = await ask(context, options, 'status', {})
  const endMs = clock.monotonicMs() + STOP_MS
  const outcome = await askToStop(context, options)
  // The socket closes only after the journal, so the directory is free once nothing answers.
  while (await isRunning(context, options)) {
    if (clock.monotonicMs() > endMs)
      throw new OverloadedError(`${server_id} is still stopping after ${STOP_MS} ms: check its log`)
    await pause(scheduler, LOOK_MS)
  }
  const { hand_over_unfinished: isUnfinished, kept_rights: hasKeptRights, unsaved } = outcome ?? {}
  if (hasKeptRights)
    context.stderr.write(
      `warning: no keeper could take the rights of ${server_id}, so their items stay out of reach until it returns\n`,
    )
  else if (isUnfinished)
    context.stderr.write(
      `warning: the hand-over ran out of time or lost a keeper, so items may stay out of reach until ${server_id} returns. Before a long downtime, start it and run \`silo-mesh hand-over\`\n`,
    )
  if (options.json)
    printJson(context.stdout, {
      server_id,
      stopped: true,
      ...(isUnfinished && { hand_over_unfinished: true }),
      ...(hasKeptRights && { kept_rights: true }),
      ...(unsaved && { unsaved }),
    })
  else if (!unsaved) context.stdout.write(`${server_id} has stopped\n`)
  if (unsaved) context.stderr.write(describeLostSaves(server_id, unsaved))
  return unsaved ? ExitCode.failed : ExitCode.ok
}

function describeLostSaves(
  server: string,
  { count, scopes }: NonNullable<Given<'stop_and_wait'>['unsaved']>,
): string {
  const more = count > scopes.length ? ` and ${count - scopes.length} more` : ''
  return (
    `silo-mesh: ${server} has stopped without the last save of ${scopes.map(plain).join(', ')}${more}. Repair the store of ` +
    'the saves, and start the server again with its data directory, so that it can undo their unsaved moves. Do not retire it before that\n'
  )
}

/** There is no outcome from a game that ends its process before the answer. */
async function askToStop(
  context: CommandContext,
  options: StopOptions,
): Promise<Given<'stop_and_wait'> | undefined> {
  const input = { keep_rights: options.keepRights }
  try {
    return await ask(context, options, 'stop_and_wait', input, STOP_MS)
  } catch (error) {
    if (error instanceof ReportedError) throw error
    context.stderr.write('the server has not said how its stop went: see its log\n')
    return undefined
  }
}

function isRunning(context: CommandContext, options: CommonOptions): Promise<boolean> {
  return ask(context, options, 'status', {}).then(
    () => true,
    (error: unknown) => !(error instanceof NoNodeError),
  )
}
