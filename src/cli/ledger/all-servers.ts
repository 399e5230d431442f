import type { ClientInput } from '../../admin/route.js'
import type { Given, Routes } from '../../admin/routes.js'
import { mayBeMachine } from '../../durable/ledger/machines.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { ask, type TimedOptions } from '../commands/common.js'
import { displayOf, placeName } from '../item-display.js'
import { hintAtNamesakes } from './namesakes.js'
import { printEntry } from './print-entry.js'
import { reportSources } from './report-sources.js'

type Query = ClientInput<Routes['ledger_mesh']> & { readonly limit: number }

/** The most lines that a server returns at once. */
const PAGE = 2_000
/** This server's own ledger is read to its end, whatever the timeout. */
const OWN_LEDGER_MS = 120_000

/** Prints the newest lines of all servers, and returns the exit code. */
export async function showAllLedgers(
  context: CommandContext,
  options: TimedOptions,
  query: Query,
): Promise<number> {
  const { json, timeoutMs } = options
  const pages: Given<'ledger_mesh'>[] = []
  let { before, limit: left } = query
  do {
    const asked = { ...query, before, limit: Math.min(left, PAGE), timeout_ms: timeoutMs }
    const page = await ask(context, options, 'ledger_mesh', asked, timeoutMs + OWN_LEDGER_MS)
    pages.unshift(page)
    left -= page.entries.length
    before = page.next ?? undefined
  } while (before !== undefined && left > 0)
  const entries = pages.flatMap((page) => page.entries)
  // A page that was cut for its size is continued by the next, so only the last one can lack lines for that reason.
  const servers = pages.flatMap((page, index) =>
    page.servers.filter(({ state }) => index === 0 || state !== 'truncated'),
  )
  const width = servers.reduce((most, { server_id }) => Math.max(most, server_id.length), 0) + 2
  const display = json ? undefined : await displayOf(context, options)
  for (const entry of entries) await printEntry(context, display, entry, entry.server_id.padEnd(width))
  if (entries.every(({ type }) => type === 'gap')) {
    context.stderr.write('no matching line on the servers that answered\n')
    hintAtNamesakes(context.stderr, query)
    if (mayBeMachine(query.by))
      context.stderr.write(
        "a container's latest moves may be listed only after its next save, whereas --sum counts them at once\n",
      )
  }
  if (before !== undefined)
    context.stderr.write(`older lines are left out: raise --limit, or continue with --before ${before}\n`)
  return reportSources(context, servers)
}

/** Prints the sums of all servers, and returns the exit code. */
export async function showSums(
  context: CommandContext,
  options: TimedOptions,
  query: Query & Pick<ClientInput<Routes['ledger_sums']>, 'order'>,
  groups: readonly string[],
): Promise<number> {
  const { stderr, stdout } = context
  const asked = { ...query, group_by: groups.join(), timeout_ms: options.timeoutMs }
  const found = await ask(context, options, 'ledger_sums', asked, options.timeoutMs + OWN_LEDGER_MS)
  const { gaps, servers, sums, total } = found
  if (options.json) printJson(stdout, found)
  else {
    const display = await displayOf(
      context,
      options,
      sums.map(({ item }) => item),
    )
    const isShown = [groups.includes('by') || groups.includes('player'), groups.includes('storage')]
    const shown = (cells: string[]) => cells.filter((_, column) => isShown[column] ?? true)
    const rows = sums.map(({ by, deposited, item, net, storage, withdrawn, world }) => [
      by ?? '-',
      placeName({ storage: storage ?? '', world }),
      display.item(item),
      display.amount(item, deposited),
      display.amount(item, withdrawn),
      display.change(item, net),
    ])
    printTable(stdout, shown(['by', 'storage', 'item', 'deposited', 'withdrawn', 'net']), rows.map(shown))
  }
  if (total === 0) hintAtNamesakes(stderr, query)
  if (sums.length < total)
    stderr.write(
      `these are the ${sums.length} largest of ${total} net ${query.order ?? 'deposits'}: raise --limit\n`,
    )
  if (gaps > 0)
    stderr.write(
      `the ledgers have ${gaps} gap${gaps === 1 ? '' : 's'} in this time, so lines may be missing\n`,
    )
  return reportSources(context, servers)
}
