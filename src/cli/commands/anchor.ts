import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import {
  addClientOptions,
  addTimeout,
  appended,
  ask,
  askAll,
  type CommonOptions,
  parseMetadata,
  type TimedOptions,
} from './common.js'

type Anchor = Given<'anchor'>

interface ListOptions extends CommonOptions {
  readonly world?: string
  readonly storage?: string
}

interface CreateOptions extends TimedOptions {
  readonly world: string
  readonly ownWorld?: boolean
  readonly at: string
  readonly id?: string
  readonly metadata?: string[]
}

export function addAnchor(program: Command, context: CommandContext): void {
  const anchor = program.command('anchor').description('Manage anchors: blocks that open a storage')
  const list = anchor
    .command('list')
    .description('List all anchors, or those of a world or storage')
    .option('--world <id>', 'only in that world')
    .option('--storage <id>', 'only those that open that storage')
  addClientOptions(list).action((options: ListOptions) => listAnchors(context, options))
  const show = anchor
    .command('show')
    .description('Show one anchor')
    .argument('<id>')
    .option('--linearizable', 'read linearizably; fails without a majority of the Raft group')
  addTimeout(addClientOptions(show)).action(
    (id: string, options: TimedOptions & { linearizable?: boolean }) => showAnchor(context, id, options),
  )
  const create = anchor
    .command('create')
    .description('Create an anchor at a free position')
    .argument('<storage>')
    .requiredOption('--world <id>', 'world in which it is')
    .requiredOption('--at <x,y,z>', 'where, like --at=-12,64,3')
    .option('--own-world', 'the storage belongs to that world instead of being shared by all servers')
    .option('--id <uuid>', 'for a retry after an unknown outcome: the same id makes one anchor')
    .option('--metadata <name=value>', 'metadata to store with it (repeatable)', appended)
  addTimeout(addClientOptions(create)).action((storage: string, options: CreateOptions) =>
    createAnchor(context, storage, options),
  )
  const remove = anchor
    .command('delete')
    .description('Delete an anchor')
    .argument('<id>')
    .option('--cascade', 'with the transfers that begin or end at it')
  addTimeout(addClientOptions(remove)).action((id: string, options: TimedOptions & { cascade?: boolean }) =>
    deleteAnchor(context, id, options),
  )
}

async function listAnchors(context: CommandContext, options: ListOptions): Promise<void> {
  const { world, storage } = options
  const all = await askAll(context, options, 'anchors', { world, storage })
  if (options.json) {
    printJson(context.stdout, { anchors: all })
    return
  }
  if (all.length === 0) context.stderr.write('no anchor as this server sees it\n')
  const rows = all.map((each) => [each.id, opened(each), each.world, place(each), each.created_by])
  printTable(context.stdout, ['anchor', 'storage', 'world', 'position', 'made by'], rows)
}

async function showAnchor(
  context: CommandContext,
  id: string,
  { linearizable, timeoutMs, ...options }: TimedOptions & { readonly linearizable?: boolean },
): Promise<void> {
  const input = { id, linearizable, timeout_ms: timeoutMs }
  const anchor = await ask(context, options, 'anchor', input, timeoutMs)
  if (options.json) {
    printJson(context.stdout, anchor)
    return
  }
  const lines: [string, string][] = [
    ['anchor', anchor.id],
    ['storage', opened(anchor)],
    ['position', `${anchor.world} ${place(anchor)}`],
    ['version', String(anchor.version)],
    ['made', `${isoTime(anchor.created_at_ms)} by ${anchor.created_by}`],
    ['changed', `${isoTime(anchor.updated_at_ms)} by ${anchor.updated_by}`],
    ...Object.entries(anchor.metadata).map(([name, value]): [string, string] => [`  ${name}`, String(value)]),
  ]
  for (const [name, value] of lines) context.stdout.write(`${name.padEnd(11)}${value}\n`)
}

async function createAnchor(
  context: CommandContext,
  storage: string,
  { world, ownWorld, at, id, metadata, timeoutMs, ...options }: CreateOptions,
): Promise<void> {
  const input = {
    storage,
    own_world: ownWorld,
    world,
    position: parsePosition(at),
    id,
    metadata: metadata && parseMetadata(metadata),
    timeout_ms: timeoutMs,
  }
  const anchor = await ask(context, options, 'anchor_create', input, timeoutMs)
  if (options.json) printJson(context.stdout, anchor)
  else context.stdout.write(`anchor ${anchor.id} opens ${storage} at ${world} ${place(anchor)}\n`)
}

async function deleteAnchor(
  context: CommandContext,
  id: string,
  { cascade, timeoutMs, ...options }: TimedOptions & { readonly cascade?: boolean },
): Promise<void> {
  const input = { id, cascade, timeout_ms: timeoutMs }
  const done = await ask(context, options, 'anchor_delete', input, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`anchor ${id} is gone\n`)
}

function opened({ own_world: ownWorld, storage }: Anchor): string {
  return ownWorld ? `${storage} (of its world)` : storage
}

function place({ position: { x, y, z } }: Anchor): string {
  return `${x},${y},${z}`
}

function parsePosition(text: string): { x: number; y: number; z: number } {
  const match = /^(-?\d{1,10}),(-?\d{1,10}),(-?\d{1,10})$/.exec(text)
  if (!match)
    throw new UsageError(`--at ${JSON.stringify(text)}: x,y,z in whole numbers expected, like --at=-12,64,3`)
  return { x: Number(match[1]), y: Number(match[2]), z: Number(match[3]) }
}
