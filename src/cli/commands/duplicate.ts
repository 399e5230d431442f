import type { Command } from 'commander'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { displayOf } from '../item-display.js'
import { addClientOptions, ask, askAll, type CommonOptions } from './common.js'

export function addDuplicate(program: Command, context: CommandContext): void {
  const duplicate = program.command('duplicate').description('Manage operations that took effect twice')
  const list = duplicate.command('list').description('List operations that took effect twice')
  addClientOptions(list).action((options: CommonOptions) => listDuplicates(context, options))
  const resolve = duplicate
    .command('resolve')
    .description('Acknowledge a duplicate; no quantity changes')
    .argument('<storage>')
    .argument('<operation-id>')
    .option('--world <id>', 'the storage of that name in a world; default: the shared one')
  addClientOptions(resolve).action(
    async (storage: string, id: string, options: CommonOptions & { readonly world?: string }) => {
      const done = await ask(context, options, 'duplicate_resolve', {
        storage,
        world: options.world,
        operation_id: id,
      })
      if (options.json) printJson(context.stdout, done)
      else context.stdout.write(`${done.operation_id} is resolved; no quantity has changed\n`)
    },
  )
}

async function listDuplicates(context: CommandContext, options: CommonOptions): Promise<void> {
  const duplicates = await askAll(context, options, 'duplicates', {})
  if (options.json) return printJson(context.stdout, { duplicates })
  if (duplicates.length === 0) {
    context.stderr.write('no open duplicate as this server sees it\n')
    return
  }
  const display = await displayOf(context, options)
  const rows = duplicates.flatMap(({ attempts, operation_id, state, storage, world }) =>
    attempts.map(({ made_at_ms, operation, server_id, taken_back }) => [
      world === null ? storage : `${storage} (${world})`,
      operation_id,
      state,
      server_id,
      made_at_ms === null ? '' : isoTime(made_at_ms),
      ...Object.values(display.attempt({ operation, taken_back })),
    ]),
  )
  printTable(
    context.stdout,
    ['storage', 'operation id', 'state', 'server', 'made', 'operation', 'taken back'],
    rows,
  )
  if (duplicates.some(({ storage }) => storage === 'silo-mesh:imports'))
    context.stderr.write(
      '`silo-mesh storage import <file> --dry-run` lists every row that an import has doubled\n',
    )
  context.stderr.write(
    'a server may still take a doubled deposit back by itself, so first wait until each listed server is retired or has had a majority for a minute, and until this list has stopped shrinking\n',
  )
  context.stderr.write(
    'then correct the items of what is still listed, and run: silo-mesh duplicate resolve <storage> <operation-id>\n',
  )
  if (duplicates.some(({ world }) => world !== null))
    context.stderr.write('for a storage in a world, add --world <id>\n')
}
