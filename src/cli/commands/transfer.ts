import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import {
  addClientOptions,
  addTimeout,
  appended,
  ask,
  askAll,
  type CommonOptions,
  parseMetadata,
  type TimedOptions,
  wholeNumber,
} from './common.js'

interface CreateOptions extends TimedOptions {
  readonly item: string[]
  readonly rate?: number
  readonly leaveInStorage?: number
  readonly id?: string
  readonly metadata?: string[]
}

const MAX_RATE = 1_000_000_000
const OUTAGES = {
  'no-majority': 'stopped: there is no majority, as this server sees it',
  'no-backend': 'stopped: the backend is away, as this server sees it',
} as const

export function addTransfer(program: Command, context: CommandContext): void {
  const transfer = program
    .command('transfer')
    .description('Manage transfers, which move items between anchors')
  const list = transfer
    .command('list')
    .description('List all transfers, or those at one anchor')
    .option('--anchor <id>', 'only those that begin or end there')
  addClientOptions(list).action((options: CommonOptions & { anchor?: string }) =>
    listTransfers(context, options),
  )
  const show = transfer
    .command('show')
    .description('Show one transfer, its server and its progress')
    .argument('<id>')
  addTimeout(addClientOptions(show)).action((id: string, options: TimedOptions) =>
    showTransfer(context, id, options),
  )
  const create = transfer
    .command('create')
    .description('Create a transfer between two anchors')
    .argument('<from>', 'id of the anchor whose storage gives the items')
    .argument('<to>', 'id of the anchor whose storage gets them')
    .requiredOption(
      '--item <pattern>',
      "an item key, or a pattern like 'minecraft:*_ore' (repeatable)",
      appended,
    )
    .option('--rate <n>', 'items per second, at most', wholeNumber(1, MAX_RATE))
    .option(
      '--leave-in-storage <n>',
      'how many of each kind stay in the source',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .option('--id <uuid>', 'for a retry after an unknown outcome: the same id makes one transfer')
    .option('--metadata <name=value>', 'metadata to store with it (repeatable)', appended)
  addTimeout(addClientOptions(create)).action((from: string, to: string, options: CreateOptions) =>
    createTransfer(context, from, to, options),
  )
  const remove = transfer
    .command('delete')
    .description('Delete a transfer; its anchors stay')
    .argument('<id>')
  addTimeout(addClientOptions(remove)).action((id: string, options: TimedOptions) =>
    deleteTransfer(context, id, options),
  )
}

async function listTransfers(
  context: CommandContext,
  { anchor, ...options }: CommonOptions & { readonly anchor?: string },
): Promise<void> {
  const all = await askAll(context, options, 'transfers', { anchor })
  if (options.json) {
    printJson(context.stdout, { transfers: all })
    return
  }
  if (all.length === 0) context.stderr.write('no transfer between anchors as this server sees it\n')
  const rows = all.map((each) => {
    const { id, from, to, rate, enabled, owner, moved } = each
    return [
      id,
      from,
      to,
      describeItems(each),
      enabled ? `${rate}/s` : 'off',
      owner ?? 'nobody',
      describeState(each),
      moved ?? '',
    ]
  })
  printTable(
    context.stdout,
    ['transfer', 'from', 'to', 'items', 'rate', 'run by', 'state', 'moved here'],
    rows,
  )
}

function describeItems({ items, leave_in_storage: leave }: Given<'transfer'>): string {
  return items.join(' ') + (leave ? `, leaving ${leave} of each` : '')
}

/** Describes a transfer's state. Any server but its owner knows only what stops it from outside, and says nothing otherwise. */
function describeState(transfer: Given<'transfer'>): string {
  const { enabled, outage, state, unhosted_world: world, waiting_for_rights: waiting } = transfer
  if (state === null && enabled && outage) return OUTAGES[outage]
  if ((state === null || state === 'no-host') && world !== undefined)
    return `no host of the world ${plain(world)} can be reached`
  if (state === null) return ''
  if (transfer.is_at_level)
    return `idle: the source is down to the ${transfer.leave_in_storage} that stay there`
  if (state === 'circling') return 'circling: other transfers bring its items back'
  if (state === 'target-full') return 'waits for space in its target'
  if (state === 'no-host') return 'waits for a server that hosts its worlds'
  if (state !== 'waiting-for-rights') return state
  const holders = (transfer.rights_holders ?? []).map(({ server_id: server, status }) =>
    status === 'alive' ? server : `${server} (${status === 'left' ? 'stopped' : status})`,
  )
  return `waits for rights to ${waiting} kinds of items${holders.length > 0 ? `, held by ${holders.join(', ')}` : ''}`
}

async function showTransfer(context: CommandContext, id: string, options: TimedOptions): Promise<void> {
  const { timeoutMs } = options
  const transfer = await ask(context, options, 'transfer', { id, timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) {
    printJson(context.stdout, transfer)
    return
  }
  const { created_by: creator, enabled, from, moved, owner, rate, to, version } = transfer
  const lines: [string, string][] = [
    ['transfer', id],
    ['from', from],
    ['to', to],
    ['items', describeItems(transfer)],
    ['rate', enabled ? `${rate} items a second` : `${rate} items a second, disabled`],
    ['run by', owner ?? 'nobody yet'],
    ['state', describeState(transfer) || `ask ${owner ?? 'again'}`],
    ['moved', moved === null ? `ask ${owner ?? 'again'}` : `${moved} since ${owner} took it over`],
    ['version', `${version}, made by ${creator}`],
  ]
  for (const [name, value] of lines) context.stdout.write(`${name.padEnd(10)}${value}\n`)
}

async function createTransfer(
  context: CommandContext,
  from: string,
  to: string,
  { item, rate, leaveInStorage, id, metadata, timeoutMs, ...options }: CreateOptions,
): Promise<void> {
  const input = {
    from,
    to,
    items: item,
    rate,
    leave_in_storage: leaveInStorage,
    id,
    metadata: metadata && parseMetadata(metadata),
    timeout_ms: timeoutMs,
  }
  const transfer = await ask(context, options, 'transfer_create', input, timeoutMs)
  if (options.json) printJson(context.stdout, transfer)
  else context.stdout.write(`transfer ${transfer.id} leads from ${from} to ${to}\n`)
}

async function deleteTransfer(context: CommandContext, id: string, options: TimedOptions): Promise<void> {
  const { timeoutMs } = options
  const done = await ask(context, options, 'transfer_delete', { id, timeout_ms: timeoutMs }, timeoutMs)
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`transfer ${id} is gone\n`)
}
