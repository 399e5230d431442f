import type { Command } from 'commander'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { addClientOptions, addTimeout, ask, askAll, type CommonOptions, type TimedOptions } from './common.js'

/** Below `silo-mesh storage`: items that an update of the game has renamed. */
export function addRenames(storage: Command, context: CommandContext): void {
  const rename = storage
    .command('rename-item')
    .description('Rename an item in all storages, after a game update')
    .argument('<from>', 'the former id, like grass')
    .argument('<to>', 'the id that the game uses now, like short_grass')
    .option('--merge', 'also when the new id is in use or was renamed; nothing can separate the two again')
  addTimeout(addClientOptions(rename)).action(
    (from: string, to: string, options: TimedOptions & { merge?: boolean }) =>
      renameItem(context, { from, to }, options),
  )
  const list = storage.command('renames').description('List the renamed items')
  addClientOptions(list).action((options: CommonOptions) => listRenames(context, options))
  const end = storage
    .command('end-rename')
    .description('End a rename, so that the former id is free again')
    .argument('<from>', 'the former id')
  addTimeout(addClientOptions(end)).action((from: string, options: TimedOptions) =>
    endRename(context, from, options),
  )
  const upperCase = storage
    .command('merge-upper-case')
    .description('Make ids like DIAMOND_SWORD mean diamond_sword')
    .option('--end', 'make upper-case ids separate items again; merged items stay merged')
  addTimeout(addClientOptions(upperCase)).action((options: TimedOptions & { end?: boolean }) =>
    mergeUpperCase(context, options),
  )
}

async function mergeUpperCase(
  context: CommandContext,
  { end, timeoutMs, ...options }: TimedOptions & { readonly end?: boolean },
): Promise<void> {
  const done = await ask(
    context,
    options,
    'upper_case_set',
    { merged: !end, timeout_ms: timeoutMs },
    timeoutMs,
  )
  if (options.json) printJson(context.stdout, done)
  else if (done.merged)
    context.stdout.write('upper-case ids mean their lower-case forms now, on all servers\n')
  else context.stdout.write('upper-case ids are separate items\n')
}

async function renameItem(
  context: CommandContext,
  ids: { readonly from: string; readonly to: string },
  { merge, timeoutMs, ...options }: TimedOptions & { readonly merge?: boolean },
): Promise<void> {
  const done = await ask(
    context,
    options,
    'rename_create',
    { ...ids, merge, timeout_ms: timeoutMs },
    timeoutMs,
  )
  if (options.json) {
    printJson(context.stdout, done)
    return
  }
  context.stdout.write(
    `${done.from} is ${done.to} now, on all servers. Each server moves what it holds in the background; a server that is ` +
      'away does so when it returns. Quantities are right at once.\n',
  )
  if (!done.found)
    context.stderr.write(
      `this server sees no such item: is ${done.from} spelled correctly? \`silo-mesh storage end-rename ${done.from}\` undoes the rename\n`,
    )
}

async function listRenames(context: CommandContext, options: CommonOptions): Promise<void> {
  const renames = await askAll(context, options, 'renames', {})
  if (options.json) {
    printJson(context.stdout, { renames })
    return
  }
  if (renames.length === 0) context.stderr.write('no item was renamed, as this server sees it\n')
  const rows = renames.map((each) => [each.from, each.to, isoTime(each.renamed_at_ms), each.renamed_by])
  printTable(context.stdout, ['former id', 'present id', 'renamed', 'by'], rows)
}

async function endRename(
  context: CommandContext,
  from: string,
  { timeoutMs, ...options }: TimedOptions,
): Promise<void> {
  const done = await ask(context, options, 'rename_delete', { from, timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${from} is a separate item again\n`)
}
