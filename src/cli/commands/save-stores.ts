import { type Command, Option } from 'commander'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { addClientOptions, addTimeout, ask, type TimedOptions } from './common.js'

interface DecisionOptions extends TimedOptions {
  readonly yes?: boolean
  readonly asFormer?: boolean
  readonly for?: 'players' | 'chunks'
}

const HOLDS = { players: 'player', chunks: 'world' } as const

const LISTING = `The mesh remembers each table or folder from which a server has loaded a save, until all of those servers have left.
A backup is consistent only if it has every store with an identity. The others cannot be checked.`

const FORGETTING = `Backups then count as consistent without this store, so forget it only if no player or chunk needs its saves.
No save is deleted. A server that has a session in the store, or opens one later, makes the mesh remember it again.`

const USING = `The mesh then accepts the saves of this store, and refuses those of the store that it has used so far. Unless
its saves are of the same moment as the storages, items that were moved in between are doubled or lost.`

const CARRYING = `The game then carries saves over from this store, without the vaults and other storages of the mesh that has used it.
That mesh must never use the store again.`

const UNSEALED = `No running server could mark this store, so the mesh also accepts its original and its other copies, or only the copy that
an earlier choice has marked. Repeat this command while a running server uses the store.`

export function addStoreCommands(saves: Command, context: CommandContext): void {
  const subcommand = (name: string, description: string, help: string) =>
    addTimeout(addClientOptions(saves.command(name).description(description))).addHelpText(
      'after',
      `\n${help}`,
    )
  const decision = (
    route: 'save_store_allow_former' | 'save_store_forget' | 'save_store_use',
    consequence: string,
    outcome: string,
  ) => {
    return async (id: string, options: DecisionOptions) => {
      context.stderr.write(`${consequence}\n`)
      await confirm(context, 'Go ahead?', options.yes)
      const done = await ask(
        context,
        options,
        route,
        { id, timeout_ms: options.timeoutMs, ...(options.for && { holds: HOLDS[options.for] }) },
        options.timeoutMs,
      )
      if ('is_sealed' in done && !done.is_sealed) context.stderr.write(`${UNSEALED}\n`)
      if (options.json) printJson(context.stdout, done)
      else context.stdout.write(`${outcome} ${plain(id)}\n`)
    }
  }
  subcommand('stores', 'List the stores of saves that the mesh remembers', LISTING).action(
    (options: TimedOptions) => listStores(context, options),
  )
  subcommand('forget-store', 'Stop expecting a store of saves in backups', FORGETTING)
    .argument('<id>', 'as `saves stores` lists it')
    .option('-y, --yes', 'do not ask')
    .action(decision('save_store_forget', FORGETTING, 'the mesh has forgotten the store'))
  const use = decision('save_store_use', USING, 'the mesh now accepts the store')
  const allowFormer = decision(
    'save_store_allow_former',
    CARRYING,
    'saves may now be carried over from the store',
  )
  subcommand('use-store', 'Move the mesh to a store of saves that it refuses', USING)
    .argument('<id>', 'as the error of a login or `doctor` names it')
    .addOption(
      new Option('--for <saves>', 'what it holds, unless a restore has replaced it').choices(
        Object.keys(HOLDS),
      ),
    )
    .addOption(
      new Option(
        '--as-former',
        'only let `from` carry its saves over, although another mesh has used it',
      ).conflicts('for'),
    )
    .option('-y, --yes', 'do not ask')
    .action((id: string, options: DecisionOptions) => (options.asFormer ? allowFormer : use)(id, options))
}

async function listStores(context: CommandContext, options: TimedOptions): Promise<void> {
  const answer = await ask(
    context,
    options,
    'save_stores',
    { timeout_ms: options.timeoutMs },
    options.timeoutMs,
  )
  if (!answer.is_current) context.stderr.write('No majority has answered, so this list may lack stores.\n')
  if (options.json) printJson(context.stdout, answer)
  else if (answer.stores.length === 0) context.stdout.write('no server has loaded a save yet\n')
  else
    printTable(
      context.stdout,
      ['id', 'place', 'holds', 'used by'],
      answer.stores.map(({ holds, id, place, places, servers }) => [
        id,
        places.join(', ') || place,
        holds.map((kind) => `${kind}s`).join(', '),
        servers.join(', '),
      ]),
    )
}
