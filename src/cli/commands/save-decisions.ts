import { type Command, Option } from 'commander'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { confirm } from '../confirm.js'
import { UsageError } from '../errors.js'
import { addClientOptions, addTimeout, ask, type TimedOptions } from './common.js'

interface SaveOptions extends TimedOptions {
  readonly player?: string
  readonly world?: string
  readonly beforeRestore?: boolean
  readonly yes?: boolean
}

const ACCEPTING = `An accepted save that nobody can reconcile loads as it is, on any server. Items that were moved between the time of
the save and that of the storages may be doubled or lost. A save that can be reconciled still is.`

const SETTLING = `Run it on the server where the player last played. It undoes nothing, and lets a rollback reach those moves. If the save
is loaded after all, it gets them as corrections.`

export function addSaveDecisions(saves: Command, context: CommandContext): void {
  const subcommand = (name: string, description: string, help: string) =>
    addClientOptions(saves.command(name).description(description))
      .option('--player <id>', 'the save of that player, as the game names it')
      .addOption(new Option('--world <id>', 'the save of that world').conflicts('player'))
      .addHelpText('after', `\n${help}`)
  addTimeout(subcommand('accept', 'Make saves load that nobody can reconcile', ACCEPTING))
    .addOption(
      new Option('--before-restore', 'all saves from before the restore of the whole mesh').conflicts([
        'player',
        'world',
      ]),
    )
    .option('-y, --yes', 'do not ask')
    .action((options: SaveOptions) => accept(context, options))
  subcommand('settle', 'Make the unsaved moves of a player final', SETTLING).action((options: SaveOptions) =>
    settle(context, options),
  )
}

async function accept(context: CommandContext, options: SaveOptions): Promise<void> {
  const { timeoutMs } = options
  const save = options.beforeRestore ? undefined : saveOf(options, '--player, --world or --before-restore')
  context.stderr.write(`${ACCEPTING}\n`)
  await confirm(context, 'Go ahead?', options.yes)
  const done = save
    ? await ask(context, options, 'save_accept', { ...save, timeout_ms: timeoutMs }, timeoutMs)
    : await ask(context, options, 'saves_accept_restored', { timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else if (save)
    context.stdout.write(
      `one save of the ${save.kind} with the exact id ${plain(save.id)} will be accepted within a week\n`,
    )
  else context.stdout.write('all saves from before the restore are accepted\n')
}

async function settle(context: CommandContext, options: SaveOptions): Promise<void> {
  const save = saveOf(options, '--player or --world')
  const done = await ask(context, options, 'save_settle', save)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`made ${done.moves} of the moves of ${save.kind} ${plain(save.id)} final\n`)
}

/** @throws UsageError */
function saveOf({ player, world }: SaveOptions, flags: string) {
  if (player !== undefined) return { kind: 'player', id: player } as const
  if (world !== undefined) return { kind: 'world', id: world } as const
  throw new UsageError(`say which save, with ${flags}`)
}
