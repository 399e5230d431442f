import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { NotRunningError } from '../../base/model/errors.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { addClientOptions, type CommonOptions, withClient } from './common.js'

const HANDING_OVER = `A stop hands over for five seconds at most, which is too short for a large keeper. Run this before a long downtime, and
then stop the server. It keeps serving meanwhile, and acts as no keeper until its next start.`

type Result = NonNullable<Given<'hand_over'>['result']>

export function addHandOver(program: Command, context: CommandContext): void {
  addClientOptions(program.command('hand-over').description("Hand this server's rights to the keepers"))
    .addHelpText('after', `\n${HANDING_OVER}`)
    .action(async (options: CommonOptions) => print(context, options, await handOver(context, options)))
}

function handOver(context: CommandContext, options: CommonOptions): Promise<Result> {
  const bar = new ProgressBar(context, 'handing over', 1)
  return withClient(context, options, async (client) => {
    for await (const { done, result, total } of client.stream('hand_over', {})) {
      if (result) return result
      bar.update(done / Math.max(1, total))
    }
    throw new NotRunningError('the server stopped before it had handed over everything')
  }).finally(() => bar.end())
}

function print({ stderr, stdout }: CommandContext, { json }: CommonOptions, result: Result): void {
  const { handed_over, kept_for_undo, without_keeper } = result
  if (kept_for_undo > 0) stderr.write(`entries that stay here until the game has saved: ${kept_for_undo}\n`)
  if (without_keeper > 0)
    stderr.write(
      `warning: entries that stay here, because no running keeper hosts their world: ${without_keeper}\n`,
    )
  if (json) printJson(stdout, result)
  else stdout.write(`entries handed over: ${handed_over}\n`)
}
