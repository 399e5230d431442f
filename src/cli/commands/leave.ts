import type { Command } from 'commander'
import { DEPARTURE_GRACE_MS, LAST_SAVES_MS } from '../../base/model/timings.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { addClientOptions, ask, askAll, type CommonOptions } from './common.js'
import { addPlayerCommands } from './player.js'
import { addSaveDecisions } from './save-decisions.js'
import { addStoreCommands } from './save-stores.js'

const LEAVING = `The server settles what it owes and hands over its rights. The others take over what it wrote, and majorities no longer
count it. Then it stops. When it is started again, it begins as a new server. It does not leave while nobody could take its place:
the error says what is missing. If the last save of an open session fails with moves in it, the server stops without leaving.
It first reconciles the saves that were left open earlier, if the game has lent them. Those that remain, and the sessions
of a game that cannot be asked to close them, only cause a warning, and in a terminal a question:
see \`silo-mesh saves --help\`.`

const SAVES = `A save that was not closed cleanly can only be loaded with the help of the server that wrote it. Once that server has
left or is retired, such a save loads as it is, or has to be accepted if the game has no take-over, and items may be doubled
or lost. A departure opens and closes such saves if the game has lent them, which startServer does, and lendStore in Java.
Otherwise let the game do that on this server first. A departure also closes the open sessions of Node.js and Java games.`

/** The most saves that the warning of `leave` names. */
const MAX_NAMED = 10

interface LeaveOptions extends CommonOptions {
  readonly yes?: boolean
}

export function addLeave(program: Command, context: CommandContext): void {
  const command = program.command('leave').description('Take this server out of the mesh for good')
  addClientOptions(command)
    .option('-y, --yes', 'in a terminal, do not ask about saves that need this server')
    .addHelpText('after', `\n${LEAVING}`)
    .action((options: LeaveOptions) => leave(context, options))
  const saves = program
    .command('saves')
    .summary("Show, restore or move a player's items")
    .description('Without a subcommand, list the saves that only this server can reconcile')
  addPlayerCommands(saves, context)
  addSaveDecisions(saves, context)
  addStoreCommands(saves, context)
  addClientOptions(saves)
    .addHelpText('after', `\n${SAVES}`)
    .action((options: CommonOptions) => listSaves(context, options))
}

async function listSaves(context: CommandContext, options: CommonOptions): Promise<void> {
  const saves = await askAll(context, options, 'saves', {})
  const rows = saves.map(({ id, is_open: isOpen, kind }) => [
    kind,
    id,
    isOpen ? 'open' : 'not closed cleanly',
  ])
  if (options.json) printJson(context.stdout, saves)
  else if (saves.length === 0) context.stdout.write('no save needs this server\n')
  else printTable(context.stdout, ['kind', 'id', 'session'], rows)
}

/** Has the server reconcile what it can. Of the rest, a script is warned and goes on, whereas a person at a terminal is asked. */
async function warnOfSaves(context: CommandContext, options: LeaveOptions): Promise<void> {
  const { remedy } = await ask(context, options, 'saves_reconcile', {}, LAST_SAVES_MS)
  const saves = await askAll(context, { ...options, json: false }, 'saves', {})
  const stranded = saves
    .filter((save) => !save.is_open || save.stays_open)
    .map(({ id, kind }) => `${kind} ${id}`)
  if (stranded.length === 0) return
  const names = stranded.slice(0, MAX_NAMED).join(', ') + (stranded.length > MAX_NAMED ? ', …' : '')
  const advice = saves.some((save) => save.stays_open)
    ? 'Their game cannot be asked to close its sessions, so make sure that it has stopped'
    : remedy
  context.stderr.write(
    `warning: only this server can reconcile ${stranded.length} of the game's saves (${names}). After it has left, they ` +
      `load as they are, or have to be accepted if the game has no take-over, and items may be doubled or lost. ${plain(advice ?? 'See `silo-mesh saves --help`')}.\n`,
  )
  if (context.stderr.isTTY && context.stdin.isTTY) await confirm(context, 'Leave all the same?', options.yes)
}

async function leave(context: CommandContext, options: LeaveOptions): Promise<void> {
  await warnOfSaves(context, options)
  const done = await ask(context, options, 'leave', {}, DEPARTURE_GRACE_MS)
  if (done.unreconciled_saves !== undefined)
    context.stderr.write(
      `warning: it has left with ${done.unreconciled_saves} of the game's saves not closed cleanly, which nobody can reconcile any more\n`,
    )
  if (done.lost_lines !== undefined)
    context.stderr.write(
      `warning: some of its ledger lines remain only in its data directory, because ${done.lost_lines}\n`,
    )
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${done.server_id} has left the mesh\n`)
}
