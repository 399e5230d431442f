import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { DEPARTURE_GRACE_MS, LAST_SAVES_MS } from '../../base/model/timings.js'
import { firstFew } from '../../base/util/first-few.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { addClientOptions, ask, askAll, type CommonOptions } from './common.js'
import { requireConsent } from './consent.js'
import { addPlayerCommands } from './player.js'
import { addSaveDecisions } from './save-decisions.js'
import { addStoreCommands } from './save-stores.js'

const LEAVING = `The server settles what it owes and hands over its rights. The others reclaim what it wrote, and majorities no longer
count it. Then it stops. When it is started again, it begins as a new server. It does not leave while nobody could take its place:
the error says what is missing. If the last save of an open session fails with moves in it, the server stops without leaving.
It first reconciles the saves that were left open earlier, if the game has lent them. It needs --yes, or an answer in a terminal,
if one with unsaved moves remains, if a game cannot be asked to close its sessions, or if a world would be left to servers without a
lasting disk. See \`silo-mesh saves --help\`.

The exit code is 75 if the departure is refused at the start, and 77 if nobody has consented or the server has stopped
without leaving. A server that has never met the Raft group cannot record its departure, so retire it afterwards. If
it stops in the middle, it refuses writes until that group says whether it has left. Delete the file \`leaving\` if that
group is lost.`

const SAVES = `A save that was not closed cleanly is reconciled by the server that wrote it, which undoes its unsaved moves. Once that server has
left or is retired, those moves stay in the storages, and the next load corrects the save, which can leave a player in debt.
A departure opens and closes such saves if the game has lent them, which startServer does, and lendStore in Java.
Otherwise let the game do that on this server first. A departure also closes the open sessions of Node.js and Java games.`

interface LeaveOptions extends CommonOptions {
  readonly yes?: boolean
}

export function addLeave(program: Command, context: CommandContext): void {
  const command = program.command('leave').description('Take this server out of the mesh for good')
  addClientOptions(command)
    .option('-y, --yes', 'leave even if that may double or lose items')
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

/** The departure closes an open session itself, and a save without unsaved moves agrees with the storages. */
function isAtStake({ has_moves: hasMoves = true, is_open: isOpen, stays_open }: Given<'saves'>): boolean {
  return stays_open === true || (!isOpen && hasMoves)
}

function riskToSaves(stranded: readonly Given<'saves'>[], remedy: string | undefined): string[] {
  if (stranded.length === 0) return []
  const names = plain(firstFew(stranded.map(({ id, kind }) => `${kind} ${id}`)))
  const advice = stranded.some((save) => save.stays_open)
    ? 'Their game cannot be asked to close its sessions, so make sure that it has stopped'
    : (remedy ?? 'See `silo-mesh saves --help`')
  return [
    `only this server can reconcile ${stranded.length} of the game's saves (${names}). After it has left, their ` +
      `unsaved moves stay in the storages. Those items are doubled or lost until the saves are loaded and corrected, and for good if a player cannot pay. ${plain(advice)}.`,
  ]
}

/** The server itself refuses to leave a world that has no other host. */
async function riskToWorlds(context: CommandContext, options: CommonOptions): Promise<string[]> {
  const worlds = await askAll(context, options, 'worlds', {})
  const doubtful = worlds.filter(
    ({ hosted, hosts, lasting_hosts: lasting }) => hosted && hosts.length > 1 && lasting.length === 1,
  )
  if (doubtful.length === 0) return []
  const self = (await askAll(context, options, 'members', {})).find((member) => member.self)?.server_id
  const names = doubtful.filter(({ lasting_hosts: [host] }) => host === self).map(({ world }) => world)
  if (names.length === 0) return []
  return [
    `no other lasting server hosts ${plain(firstFew(names))}, so the items there would be lost with the remaining hosts. Run \`silo-mesh world add <world>\` on a lasting server first.`,
  ]
}

async function leave(context: CommandContext, options: LeaveOptions): Promise<void> {
  const { remedy } = await ask(context, options, 'saves_reconcile', {}, LAST_SAVES_MS)
  const asked = { ...options, json: false }
  const stranded = (await askAll(context, asked, 'saves', {})).filter(isAtStake)
  const risks = [...riskToSaves(stranded, remedy), ...(await riskToWorlds(context, asked))]
  await requireConsent(context, risks, 'Leave all the same?', options.yes)
  // A server of 0.10.0 always gives its saves up, and refuses the field.
  const input = stranded.some((save) => save.has_moves !== undefined) ? { give_up_saves: true } : {}
  const done = await ask(context, options, 'leave', input, DEPARTURE_GRACE_MS)
  if (done.unreconciled_saves !== undefined)
    context.stderr.write(
      `warning: it has left with ${done.unreconciled_saves} of the game's saves not closed cleanly, which their next load corrects\n`,
    )
  if (done.lost_lines !== undefined)
    context.stderr.write(
      `warning: some of its ledger lines remain only in its data directory, because ${done.lost_lines}\n`,
    )
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${done.server_id} has left the mesh\n`)
}
