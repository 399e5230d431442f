import type { Command } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import { ReportedError, unlessUnknown } from '../../admin/problem.js'
import type { Given } from '../../admin/routes.js'
import { OverloadedError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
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

export function addStop(program: Command, context: CommandContext): void {
  addClientOptions(program.command('stop').description('End a running server cleanly, and wait for it'))
    .option('--keep-rights', 'hand nothing to the keepers, as when all servers stop')
    .addHelpText(
      'after',
      '\nIt has the effect of SIGTERM: the server stays a member, and hands its rights to the keepers, if any are running.\nCompare `hand-over` and `leave`.',
    )
    .action((options: StopOptions) => stop(context, options))
}

async function stop(context: CommandContext, options: StopOptions): Promise<void> {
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
  const isUnfinished = outcome?.hand_over_unfinished
  if (isUnfinished)
    context.stderr.write(
      `warning: the hand-over ran out of time or lost a keeper, so items may stay locked until ${server_id} returns. Before a long downtime, start it and run \`silo-mesh hand-over\`\n`,
    )
  if (options.json) printJson(context.stdout, { server_id, stopped: true, ...(isUnfinished && outcome) })
  else context.stdout.write(`${server_id} has stopped\n`)
}

/** There is no outcome from a server of an earlier version, or from a game that ends its process before the answer. */
async function askToStop(
  context: CommandContext,
  options: StopOptions,
): Promise<Given<'stop_and_wait'> | undefined> {
  const input = { keep_rights: options.keepRights }
  try {
    const outcome = await ask(context, options, 'stop_and_wait', input, STOP_MS).catch(unlessUnknown)
    if (!outcome) await ask(context, options, 'stop', input)
    return outcome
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
