import type { Command } from 'commander'
import { MOVE_TIMEOUT_MS } from '../../admin/routes/home.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { addClientOptions, ask, type CommonOptions } from './common.js'

const MOVING = `Every server needs the new place first. Strong operations wait for a few seconds, and items do not wait.
With --accept-data-loss this server copies what it has, and asks nobody. Use that on one server, when the present home is
gone for good. See docs/guide/backends.md.`

export function addHome(program: Command, context: CommandContext): void {
  const home = program.command('home').description('Manage where anchors, transfers and locks are')
  const show = home.command('show').description('Show where anchors, transfers and locks are')
  addClientOptions(show).action(async (options: CommonOptions) =>
    print(context, options, await ask(context, options, 'home', {})),
  )
  const move = home
    .command('move')
    .description('Move anchors, transfers and locks to another place')
    .argument('<place>', 'mesh, or the name of a backend')
    .option(
      '--accept-data-loss',
      'do not consult the current home; strong writes that this server lacks are lost',
    )
  addClientOptions(move)
    .addHelpText('after', `\n${MOVING}`)
    .action(async (place: string, options: CommonOptions & { readonly acceptDataLoss?: boolean }) => {
      if (!options.json) context.stderr.write('moving the strong keys takes a few seconds\n')
      const params = { place, accept_data_loss: options.acceptDataLoss }
      print(context, options, await ask(context, options, 'home_move', params, MOVE_TIMEOUT_MS))
    })
}

function print(
  { stdout }: CommandContext,
  { json }: CommonOptions,
  home: { readonly place: string; readonly epoch: number; readonly problem: string | null },
): void {
  if (json) printJson(stdout, home)
  else
    stdout.write(`${home.problem ?? `the home of the strong keys is ${home.place}`} (epoch ${home.epoch})\n`)
}
