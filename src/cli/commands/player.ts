import { type Command, InvalidArgumentError as CommanderArgumentError } from 'commander'
import type { CommandContext } from '../../terminal/context.js'
import { type Moment, parseMoment } from '../moment.js'
import { type MoveCommandOptions, moveItems } from '../players/move-items.js'
import { type RestoreCommandOptions, restorePlayer } from '../players/restore-player.js'
import { type PlayerOptions, showPlayer } from '../players/show-player.js'
import { addClientOptions, addTimeout } from './common.js'

const SAVE_ID = /^[0-9a-f]{12}$/

const RESTORING = `
The player gets the items of the earlier save, together with every move through a storage since. What was lost outside
storages returns, and what was gained outside them goes. The rest of the save stays. The player must be offline.
What deals have given away and brought stays too, unless you pass --reverse-deals.
No kind rises above what the earlier save had, less what was banked since, unless you consent.
To return one loss, use --pattern. It takes nothing away, so name nothing that the player may have crafted with.
A unique item that somebody still has is left out, and the plan says who has it.
Saves that the Java client stores are not covered.`

const MOVES = [
  {
    direction: 'take',
    flag: 'into',
    description: "Move items from an offline player's inventory into a storage",
  },
  {
    direction: 'give',
    flag: 'from',
    description: "Move items from a storage into an offline player's inventory",
  },
] as const

/** Below `silo-mesh saves`: the support desk. */
export function addPlayerCommands(saves: Command, context: CommandContext): void {
  const subcommand = (name: string, description: string) =>
    addTimeout(addClientOptions(saves.command(name).description(description))).requiredOption(
      '--player <id>',
      'the player, as the game names it',
    )
  subcommand('show', "Show a player's inventory, earlier saves and latest moves").action(
    (options: PlayerOptions) => showPlayer(context, options),
  )
  subcommand('restore', "Put a player's items back to an earlier save")
    .requiredOption(
      '--to <save>',
      'the id of an earlier save, or a time like 18:00 or 2h, which chooses the last save until then',
      saveOrMoment,
    )
    .option('--pattern <pattern>', "return only the matching items, such as '*_sword', and take nothing away")
    .option('--dry-run', 'only show the plan')
    .option('--accept-doubling', 'go ahead although the plan says that items will probably be doubled')
    .option('--reverse-deals', "also reverse the player's side of deals, although the partners keep theirs")
    .option(
      '--accept-item <item>',
      'also restore this item, which the plan leaves out; may be repeated',
      (item: string, before: string[] = []) => [...before, item],
    )
    .option('--by <who>', 'the operator to record in the ledger')
    .option('-y, --yes', 'do not ask')
    .addHelpText('after', RESTORING)
    .action((options: RestoreCommandOptions) => restorePlayer(context, options))
  for (const { description, direction, flag } of MOVES)
    subcommand(direction, description)
      .argument('<item>', 'an item as `saves show` or `storage show` prints it')
      .argument('<amount>', "a whole number, money like 12.50, or 'all'")
      .requiredOption(`--${flag} <storage>`, 'the storage')
      .option('--world <world>', 'the world whose partition holds the storage')
      .option('--by <who>', 'the operator to record in the ledger', 'operator')
      .action((item: string, amount: string, options: MoveCommandOptions & Record<typeof flag, string>) =>
        moveItems(context, { direction, storage: options[flag], item, amount }, options),
      )
}

function saveOrMoment(text: string): string | Moment {
  const chosen = SAVE_ID.test(text) ? text : parseMoment(text)
  if (chosen) return chosen
  throw new CommanderArgumentError(
    'an id from `silo-mesh saves show --player <id>`, or a time like 18:00 or 2h expected.',
  )
}
