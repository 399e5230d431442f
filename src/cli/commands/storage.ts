import { type Command, Option } from 'commander'
import { ReportedError } from '../../admin/problem.js'
import { DEFAULT_TIMEOUT_MS, MAX_TIMEOUT_MS } from '../../admin/routes/fields.js'
import { MAX_ITEMS_A_PAGE } from '../../admin/routes/items.js'
import {
  CONSISTENCY_LEVELS,
  type ConsistencyLevel,
  READ_LEVELS,
  type ReadLevel,
} from '../../base/model/consistency.js'
import { gameText } from '../../base/model/items/game-text.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { displayOf, requireAmount, unitsOf } from '../item-display.js'
import { adviceOnStorage } from '../unknown-storage.js'
import { noteWorldsElsewhere } from '../worlds-elsewhere.js'
import { addClientOptions, ask, askAll, type CommonOptions, wholeNumber } from './common.js'
import { addInventory } from './inventory.js'
import { addItemFilter, type FilterOptions, filterOf } from './item-filter.js'
import { addRenames } from './renames.js'
import { addSupply } from './supply.js'

interface WorldOptions extends CommonOptions {
  readonly world?: string
}

interface ShowOptions extends WorldOptions, FilterOptions {
  readonly level: ReadLevel
  readonly timeoutMs: number
  readonly sort: 'key' | 'quantity'
  readonly reverse: boolean
  readonly limit?: number
  readonly after?: string
}

interface ChangeOptions extends WorldOptions {
  readonly level: ConsistencyLevel
  readonly timeoutMs: number
  /** Only for withdrawals. */
  readonly mode?: 'optimistic' | 'backed'
  readonly by: string
  readonly operationId?: string
}

const CHANGES = {
  deposit: { description: 'Deposit items', verb: 'deposited', adds: true },
  withdraw: { description: 'Withdraw items from a storage', verb: 'withdrew', adds: false },
  insert: { description: 'Put in as many items as the capacity admits', verb: 'inserted', adds: true },
  take: { description: 'Take as many items as there are, up to an amount', verb: 'took', adds: false },
} as const

type ChangeKind = keyof typeof CHANGES

export function addStorage(program: Command, context: CommandContext): void {
  const storage = program.command('storage').description('Show storages; deposit and withdraw items')
  const list = storage.command('list').description('List all storages and how much they hold')
  addClientOptions(list).action((options: CommonOptions) => listStorages(context, options))
  const show = storage
    .command('show')
    .description('Show the items of a storage')
    .argument('<storage>')
    .addOption(
      new Option(
        '--level <level>',
        'LOCAL: as this server has it; QUORUM, STRONG: as fresh as others have it',
      )
        .choices(READ_LEVELS)
        .default('LOCAL'),
    )
    .option(
      '--timeout-ms <ms>',
      'how long to wait for the level',
      wholeNumber(1, MAX_TIMEOUT_MS),
      DEFAULT_TIMEOUT_MS,
    )
    .addOption(
      new Option('--sort <order>', 'by key, or the largest quantity first')
        .choices(['key', 'quantity'])
        .default('key'),
    )
    .option('--reverse', 'the other way round', false)
    .option(
      '--limit <n>',
      'show one page of this many items, and the cursor of the next',
      wholeNumber(1, MAX_ITEMS_A_PAGE),
    )
    .option('--after <cursor>', 'show the page that begins at this cursor')
  addWorld(addClientOptions(addItemFilter(show))).action((id: string, options: ShowOptions) =>
    showStorage(context, id, options),
  )
  for (const kind of Object.keys(CHANGES) as ChangeKind[]) addChange(storage, kind, context)
  addSupply(storage, context)
  addInventory(storage, context)
  addRenames(storage, context)
}

function addChange(storage: Command, kind: ChangeKind, context: CommandContext): void {
  const { adds, description } = CHANGES[kind]
  const command = storage
    .command(kind)
    .description(description)
    .argument('<storage>')
    .argument('<item>', "an item as the game writes it, like diamond or 'diamond_sword[damage=5]'")
    .argument(
      '<amount>',
      'a whole number of any size, which for money counts its smallest unit; or money like 12.50',
    )
    .addOption(
      new Option('--level <level>', 'the consistency level to wait for')
        .choices(CONSISTENCY_LEVELS)
        .default('LOCAL'),
    )
    .option(
      '--timeout-ms <ms>',
      adds ? 'how long to wait for the level' : 'how long to wait for rights, the disk and the level',
      wholeNumber(1, MAX_TIMEOUT_MS),
      DEFAULT_TIMEOUT_MS,
    )
    .option('--by <who>', 'the actor to record in the ledger', 'operator')
    .option(
      '--operation-id <id>',
      'an idempotency key: repeating the command with the same id changes nothing',
    )
  if (kind === 'withdraw') {
    command.addOption(
      new Option(
        '--mode <mode>',
        'when this server lacks the rights: borrow them first, or take the items provisionally',
      )
        .choices(['backed', 'optimistic'])
        .default('backed'),
    )
  }
  addWorld(addClientOptions(command)).addHelpText(
    'after',
    `\nLOCAL: durable on this server; QUORUM: on a majority; STRONG: ${
      adds ? 'on all' : 'backed, and on a majority'
    }. Exit code 75 for a level that\nwas not reached in time: the operation is not undone; repeat it only with the same --operation-id.`,
  )
  command.action((id: string, item: string, amount: string, options: ChangeOptions) =>
    change(context, kind, { id, item, amount }, options),
  )
}

function addWorld(command: Command): Command {
  return command.option('--world <id>', 'the storage of that name in a world; default: the shared one')
}

async function listStorages(context: CommandContext, options: CommonOptions): Promise<void> {
  const all = await askAll(context, options, 'storages', {})
  await noteWorldsElsewhere(context, options)
  all.sort(
    (left, right) => compare(left.storage, right.storage) || compare(left.world ?? '', right.world ?? ''),
  )
  if (options.json) {
    printJson(context.stdout, { storages: all })
    return
  }
  if (all.length === 0) context.stderr.write('no storage yet: the first deposit makes one\n')
  const rows = all.map(({ storage, world, items, quantity }) => [
    storage,
    world ?? '(shared)',
    String(items),
    quantity,
  ])
  printTable(context.stdout, ['storage', 'world', 'kinds of item', 'items in all'], rows)
}

async function showStorage(
  context: CommandContext,
  storage: string,
  { level, timeoutMs, world, sort, reverse, limit, after, ...options }: ShowOptions,
): Promise<void> {
  const filter = filterOf(options)
  const asked = { storage, world, level, timeout_ms: timeoutMs, ...filter }
  const isPage = limit !== undefined || after !== undefined
  const { items, next } = !isPage
    ? { items: sorted(await askAll(context, options, 'storage', asked), sort, reverse), next: null }
    : await ask(context, options, 'storage_page', { ...asked, sort, reverse, limit, after })
  if (options.json) {
    printJson(context.stdout, { storage, world: world ?? null, items, ...(isPage && { next }) })
    return
  }
  const isFiltered = Object.values(filter).some((each) => each !== undefined)
  if (items.length === 0) {
    context.stderr.write(isFiltered ? `${storage} has no such items\n` : `${storage} is empty\n`)
    const advice = await adviceOnStorage(context, options, storage, world)
    if (advice) context.stderr.write(`${advice}\n`)
  }
  const display = await displayOf(
    context,
    options,
    items.map(({ item }) => item),
  )
  printTable(
    context.stdout,
    ['item', 'quantity', 'available now'],
    items.map(({ attainable, item, quantity }) => [
      definitionHash(item) === undefined ? textOf(item) : display.item(item),
      display.amount(item, quantity),
      display.amount(item, attainable),
    ]),
  )
  if (next !== null) context.stderr.write(`more: --after ${next}\n`)
}

/** All items of a storage, as the server would sort a page of them. */
function sorted<Item extends { item: string; quantity: string }>(
  items: Item[],
  sort: 'key' | 'quantity',
  reverse: boolean,
): Item[] {
  const byQuantity = (left: Item, right: Item) => compare(BigInt(right.quantity), BigInt(left.quantity))
  const order = (left: Item, right: Item) =>
    (sort === 'quantity' && byQuantity(left, right)) || compare(left.item, right.item)
  return items.sort((left, right) => (reverse ? order(right, left) : order(left, right)))
}

/** The item in the game's command syntax. A key from a later version of this program is shown unchanged. */
function textOf(item: string): string {
  try {
    // The game's syntax has no escapes, so control characters that the key spells out come back raw.
    return plain(gameText(item))
  } catch {
    return item
  }
}

async function change(
  context: CommandContext,
  kind: ChangeKind,
  { id, item, amount: given }: { id: string; item: string; amount: string },
  { level, timeoutMs, world, mode, by, operationId, ...options }: ChangeOptions,
): Promise<void> {
  requireAmount(given)
  const display = await displayOf(context, options, [item])
  const amount = unitsOf(given, item, display)
  const asked = {
    storage: id,
    item,
    amount,
    level,
    timeout_ms: timeoutMs,
    by,
    world,
    operation_id: operationId,
  }
  // The timeout applies twice: once to borrowing the rights, and once to reaching the level.
  const extraMs = 2 * timeoutMs
  const explain = async (error: unknown): Promise<never> => {
    if (error instanceof ReportedError && error.code.startsWith('INSUFFICIENT_') && display.scaleOf(item) > 0)
      error.message += ` (counted in units of ${display.amount(item, 1n)})`
    if (error instanceof ReportedError && error.code === 'INSUFFICIENT_QUANTITY') {
      const advice = await adviceOnStorage(context, options, id, world)
      if (advice) error.message += `. ${advice}`
    }
    throw error
  }
  const taken =
    kind === 'withdraw'
      ? await ask(context, options, 'withdraw', { ...asked, mode }, extraMs).catch(explain)
      : undefined
  const done = taken ?? (await ask(context, options, kind, asked, extraMs))
  if (options.json) {
    printJson(context.stdout, done)
    return
  }
  const shown = (units: string) => display.amount(item, units)
  const moved = done.amount === amount ? shown(amount) : `${shown(done.amount)} of ${shown(amount)}`
  context.stdout.write(
    `${CHANGES[kind].verb} ${moved} ${display.item(item)}; ${done.storage} now holds ${shown(done.quantity)}\n`,
  )
  if (kind === 'take' && done.amount !== amount && BigInt(done.quantity) > 0n)
    context.stderr.write('The rights to the rest are out of reach: `silo-mesh doctor` says where they are.\n')
  if (taken?.kind === 'provisional')
    context.stdout.write(
      `provisional (${taken.withdrawal_id}): confirmed when the rights to it arrive; otherwise it is taken back, and ` +
        '`silo-mesh compensation list` shows it\n',
    )
}

function compare<Value extends string | bigint>(left: Value, right: Value): number {
  return left < right ? -1 : left > right ? 1 : 0
}
