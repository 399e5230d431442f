import type { Command } from 'commander'
import { DEFAULT_WORLD_TIMEOUT_MS, MAX_WORLD_TIMEOUT_MS } from '../../admin/routes/worlds.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import {
  addClientOptions,
  ask,
  askAll,
  type CommonOptions,
  type TimedOptions,
  wholeNumber,
} from './common.js'

const DROPPING = `The storages of the world take no writes here meanwhile. Another server that hosts the world has to hold everything first;
otherwise the world stays, and the command says why. A world in the config file comes back at the next start.`

export function addWorld(program: Command, context: CommandContext): void {
  const world = program.command('world').description('Manage the worlds whose storages a server has')
  const list = world.command('list').description('List the worlds, and which servers host them')
  addClientOptions(list).action((options: CommonOptions) => listWorlds(context, options))
  const add = world
    .command('add')
    .description('Add a world to this server, with its data')
    .argument('<world>')
  addWait(addClientOptions(add)).action((name: string, options: TimedOptions) =>
    addOne(context, name, options),
  )
  const drop = world
    .command('drop')
    .description('Take a world off this server')
    .argument('<world>')
    .option('--force', 'do not wait for another host; data that only this server has is lost')
  addWait(addClientOptions(drop))
    .addHelpText('after', `\n${DROPPING}`)
    .action((name: string, options: TimedOptions & { force?: boolean }) => dropOne(context, name, options))
}

function addWait(command: Command): Command {
  const parse = wholeNumber(1, MAX_WORLD_TIMEOUT_MS)
  return command.option('--timeout-ms <ms>', 'how long to wait for its data', parse, DEFAULT_WORLD_TIMEOUT_MS)
}

async function listWorlds(context: CommandContext, options: CommonOptions): Promise<void> {
  const all = await askAll(context, options, 'worlds', {})
  if (options.json) {
    printJson(context.stdout, { worlds: all })
    return
  }
  if (all.length === 0) context.stderr.write('no world as this server sees it: all storages are shared\n')
  const rows = all.map(({ hosted, hosts, world }) => [world, hosted ? 'yes' : 'no', hosts.join(', ')])
  printTable(context.stdout, ['world', 'hosted here', 'hosts'], rows)
}

async function addOne(
  context: CommandContext,
  world: string,
  { timeoutMs, ...options }: TimedOptions,
): Promise<void> {
  const done = await ask(context, options, 'world_add', { world, timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${world} is hosted here\n`)
}

async function dropOne(
  context: CommandContext,
  world: string,
  { force, timeoutMs, ...options }: TimedOptions & { readonly force?: boolean },
): Promise<void> {
  const done = await ask(context, options, 'world_drop', { world, force, timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${world} is not hosted here any more\n`)
}
