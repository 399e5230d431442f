import { type Command, Option } from 'commander'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { UsageError } from '../errors.js'
import { addClientOptions, addTimeout, ask, type CommonOptions, type TimedOptions } from './common.js'

interface SaveOptions extends TimedOptions {
  readonly player?: string
  readonly world?: string
  readonly server?: string
  readonly beforeRestore?: boolean
  readonly restoredStore?: boolean
  readonly yes?: boolean
}

const ACCEPTING = `An accepted save that nobody can reconcile loads as it is, on any server. Items that were moved between the time of
the save and that of the storages may be doubled or lost. A save that can be reconciled still is.`

const OF_RESTORED_STORE = `With --restored-store, a player whom the restored store lacks begins anew. One who is online keeps the live inventory
if the copy is from the present login, and otherwise goes on from the copy. Run the command again after another
restore, and for players who stay away for more than a week.`

const RESTORED_STORE = `The storages keep every move since the backup of the saves. What players have put into storages since then is doubled,
and what they have taken out is lost. Where a ledger is kept, it has those moves.`

const SETTLING = `Run it on the server where the player last played. It undoes nothing, and lets a rollback reach those moves. If the save
is loaded after all, it gets them as corrections, unless this server has been restored or retired since.`

export function addSaveDecisions(saves: Command, context: CommandContext): void {
  const subcommand = (name: string, description: string, help: string) =>
    addClientOptions(saves.command(name).description(description))
      .option('--player <id>', 'the save of that player, as the game names it')
      .addOption(new Option('--world <id>', 'the save of that chunk').conflicts('player'))
      .addHelpText('after', `\n${help}`)
  addTimeout(
    subcommand('accept', 'Make saves load that nobody can reconcile', `${ACCEPTING}\n\n${OF_RESTORED_STORE}`),
  )
    .addOption(
      new Option('--before-restore', 'all saves from before the restore of the whole mesh').conflicts([
        'player',
        'world',
      ]),
    )
    .addOption(
      new Option(
        '--server <name>',
        'the saves that this server wrote, after it was copied, restored or retired, except outdated copies',
      ).conflicts(['player', 'world', 'beforeRestore']),
    )
    .addOption(
      new Option(
        '--restored-store',
        'all saves made until now, after their table or folder was restored from a backup',
      ).conflicts(['player', 'world', 'beforeRestore', 'server']),
    )
    .option('-y, --yes', 'do not ask')
    .action((options: SaveOptions) => accept(context, options))
  subcommand('settle', 'Make the unsaved moves of a player final', SETTLING).action((options: SaveOptions) =>
    settle(context, options),
  )
  addClientOptions(
    saves
      .command('dismiss')
      .description("List this server's reports of lost or doubled items, and forget them"),
  ).action((options: CommonOptions) => dismiss(context, options))
}

async function accept(context: CommandContext, options: SaveOptions): Promise<void> {
  const { send, outcome } = acceptanceOf(context, options)
  context.stderr.write(`${ACCEPTING}\n`)
  if (options.restoredStore) context.stderr.write(`${OF_RESTORED_STORE}\n${RESTORED_STORE}\n`)
  await confirm(context, 'Go ahead?', options.yes)
  const done = await send()
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${plain(outcome)}\n`)
}

/** @throws UsageError */
function acceptanceOf(context: CommandContext, options: SaveOptions) {
  const { beforeRestore, server, timeoutMs } = options
  const limit = { timeout_ms: timeoutMs }
  if (beforeRestore)
    return {
      send: () => ask(context, options, 'saves_accept_restored', limit, timeoutMs),
      outcome: 'all saves from before the restore are accepted',
    }
  if (options.restoredStore)
    return {
      send: () => ask(context, options, 'saves_accept_store', limit, timeoutMs),
      outcome:
        'all saves made until now will be accepted for 30 days; copies that become outdated from now on will not',
    }
  if (server !== undefined)
    return {
      send: () => ask(context, options, 'saves_accept_server', { ...limit, server_id: server }, timeoutMs),
      outcome: `all saves of the server with the exact name ${server} will be accepted for 30 days, except outdated copies, which need --restored-store`,
    }
  const save = saveOf(options, '--player, --world, --server, --restored-store or --before-restore')
  return {
    send: () => ask(context, options, 'save_accept', { ...limit, ...save }, timeoutMs),
    outcome: `one save of the ${save.kind} with the exact id ${save.id} will be accepted within 30 days`,
  }
}

async function settle(context: CommandContext, options: SaveOptions): Promise<void> {
  const save = saveOf(options, '--player or --world')
  const done = await ask(context, options, 'save_settle', save)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`made ${done.moves} of the moves of ${save.kind} ${plain(save.id)} final\n`)
}

async function dismiss(context: CommandContext, options: CommonOptions): Promise<void> {
  const done = await ask(context, options, 'saves_dismiss', {})
  if (options.json) return printJson(context.stdout, done)
  const { omitted, reports } = done
  if (omitted > 0) context.stdout.write(`earlier reports, which only the log has: ${omitted}\n`)
  for (const report of reports) context.stdout.write(`${plain(report)}\n`)
  context.stdout.write(`reports dismissed: ${omitted + reports.length}\n`)
}

/** @throws UsageError */
function saveOf({ player, world }: SaveOptions, flags: string) {
  if (player !== undefined) return { kind: 'player', id: player } as const
  if (world !== undefined) return { kind: 'world', id: world } as const
  throw new UsageError(`say which save, with ${flags}`)
}
