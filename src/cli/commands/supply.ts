import { type Command, Option } from 'commander'
import { MAX_BROWSED } from '../../admin/routes/browse.js'
import { DEFAULT_SUPPLY_LIMIT, SUPPLY_ORDERS } from '../../admin/routes/supply.js'
import type { Given } from '../../admin/routes.js'
import { formatDecimal } from '../../base/model/decimal.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import { displayOf, placeName } from '../item-display.js'
import {
  addClientOptions,
  addTimeout,
  ask,
  type CommonOptions,
  type TimedOptions,
  wholeNumber,
} from './common.js'

type Item = Given<'supply'>['items'][number]

interface SupplyOptions extends TimedOptions {
  readonly sort: (typeof SUPPLY_ORDERS)[number]
  readonly search?: string
  readonly prefix?: string
  readonly limit: number
}

/** The count of a large server, and the sums of its own ledger, are not limited by the timeout. */
const COUNT_MS = 120_000
/** A folder of 100,000 saves is read file by file. */
const RANKING_MS = 600_000
const NO_ACTOR = '(no name)'
/** Totals and depositors are known only for whole ids, and not for patterns with wildcards or data. */
const ITEM_ID = /^[^"*{[#]*(".*")?$/

/** Below `silo-mesh storage`: what is inflating. */
export function addSupply(storage: Command, context: CommandContext): void {
  const supply = storage
    .command('supply')
    .description('Show which items grow, and who deposits them')
    .argument(
      '[item]',
      "an item id or a pattern like '*{serial:17}', to rank its holders among storages and players",
    )
    .addOption(
      new Option(
        '--sort <order>',
        'by growth in the last hour or day, or by total; depositors are those of the last hour, or with day of the last day',
      )
        .choices(SUPPLY_ORDERS)
        .default('hour'),
    )
    .option('--search <text>', 'only items whose id contains this text')
    .option('--prefix <text>', 'rank only the storages whose id begins with this, like bank:')
    .option(
      '--limit <n>',
      'how many items, or holders of one, to show',
      wholeNumber(1, MAX_BROWSED),
      DEFAULT_SUPPLY_LIMIT,
    )
  addTimeout(addClientOptions(supply)).action((item: string | undefined, options: SupplyOptions) =>
    showSupply(context, item, options),
  )
}

async function showSupply(
  context: CommandContext,
  item: string | undefined,
  { limit, prefix, search, sort, timeoutMs, ...options }: SupplyOptions,
): Promise<void> {
  const { stderr, stdout } = context
  if (item === undefined && prefix !== undefined)
    throw new UsageError('--prefix needs an item, whose holders it selects')
  const rank = (pattern: string) => ask(context, options, 'holders', { pattern, prefix, limit }, RANKING_MS)
  if (item !== undefined && !ITEM_ID.test(item)) {
    const ranking = await rank(item)
    return options.json ? printJson(stdout, { ranking }) : printRanking(context, options, item, ranking)
  }
  const period = sort === 'day' ? 'day' : 'hour'
  const query = { item, search, sort, limit, depositors: period, fresh: true, timeout_ms: timeoutMs } as const
  const supply = await ask(context, options, 'supply', query, timeoutMs + COUNT_MS)
  const ranking = item === undefined ? undefined : await rank(item)
  if (options.json) {
    printJson(stdout, { ...supply, ...(ranking && { ranking }) })
    return
  }
  const { items, matching, notes } = supply
  const head = [
    'item',
    'total',
    'last hour',
    'last day',
    'largest holder',
    `largest net deposit, last ${period}`,
  ]
  printTable(stdout, head, items.map(summaryOf))
  if (item !== undefined)
    for (const each of items) {
      if (ranking) await printRanking(context, options, item, ranking)
      else printTable(stdout, [`largest holders, of ${each.storages}`, 'quantity'], holdersOf(each))
      printTable(stdout, ['by', `net deposit, last ${period}`], depositorsOf(each))
    }
  if (items.length < matching)
    stderr.write(`${items.length} of ${matching} items are shown: use --limit or --search for others\n`)
  for (const { message } of notes) stderr.write(`${message}\n`)
}

async function printRanking(
  context: CommandContext,
  options: CommonOptions,
  pattern: string,
  { count, has_saves: hasSaves, holders, total, unreadable }: Given<'holders'>,
): Promise<void> {
  const { stderr, stdout } = context
  const display = await displayOf(context, options)
  const rows = holders.map(({ id, kind, quantity, world }) => [
    placeName({ storage: id, world }),
    display.amount(pattern, quantity),
    kind,
  ])
  printTable(
    stdout,
    [`largest holders, of ${count}`, `quantity, of ${display.amount(pattern, total)}`, 'kind'],
    rows,
  )
  if (!hasSaves)
    stderr.write("the players' inventories are not included, because no game lends its saves here\n")
  if (unreadable > 0)
    stderr.write(`${unreadable} of the storages and saves cannot be read, and are missing\n`)
}

function summaryOf(item: Item): string[] {
  const change = (value: string | null) =>
    value === null ? 'unknown' : (BigInt(value) > 0n ? '+' : '') + amountOf(item, value)
  const inTransit = item.in_transit === '0' ? '' : ` (${amountOf(item, item.in_transit)} in transit)`
  return [
    item.item,
    amountOf(item, item.total) + inTransit,
    change(item.hour_change),
    change(item.day_change),
    holdersOf(item)[0]?.join(': ') ?? '',
    depositorsOf(item)[0]?.join(': ') ?? '',
  ]
}

function holdersOf(item: Item): string[][] {
  return item.holders.map(({ quantity, storage, world }) => [
    placeName({ storage, world }),
    amountOf(item, quantity),
  ])
}

function depositorsOf(item: Item): string[][] {
  return item.depositors?.map(({ by, net }) => [by ?? NO_ACTOR, amountOf(item, net)]) ?? []
}

function amountOf({ scale }: Item, value: string): string {
  return formatDecimal(BigInt(value), scale)
}
