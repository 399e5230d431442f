import { ReportedError } from '../../admin/problem.js'
import type { Given } from '../../admin/routes.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ask, type TimedOptions } from '../commands/common.js'
import { displayOf, type ItemDisplay } from '../item-display.js'
import { printEntry } from '../ledger/print-entry.js'

export interface PlayerOptions extends TimedOptions {
  readonly player: string
}

type Page = Given<'player'>
type Amount = Omit<Page['items'][number], 'by'>

/** The store and this server's own ledger are read to their ends, whatever the timeout. */
export const READING_MS = 120_000
const CHANGES_SHOWN = 8
/** The store has no such save, is not lent to this server, or fails. */
const WITHOUT_SAVE: ReadonlySet<string> = new Set(['NOT_FOUND', 'CONFIG_INVALID', 'SAVE_CALLBACK_FAILED'])

export async function showPlayer(context: CommandContext, options: PlayerOptions): Promise<void> {
  const { stderr, stdout } = context
  const { player, timeoutMs } = options
  const page = await ask(
    context,
    options,
    'player',
    { player, timeout_ms: timeoutMs },
    timeoutMs + READING_MS,
  ).catch((error: unknown) => {
    if (error instanceof ReportedError && WITHOUT_SAVE.has(error.code))
      error.message += '. The moves need no save: see `silo-mesh ledger --all --by <player>`'
    throw error
  })
  if (options.json) return printJson(stdout, page)
  const display = await displayOf(context, options)
  stdout.write(`${plain(player)} ${statusOf(page)}\n`)
  if (page.awaited_servers.length > 0)
    stdout.write(
      `awaited servers, which have yet to reconcile this save: ${page.awaited_servers.join(', ')}\n`,
    )
  const printHeld = (heading: string, all: Page['items'], amountOf: ItemDisplay['amount']) => {
    const hasContainers = all.some(({ by }) => by !== null)
    const rows = all.map((each) => [nameOf(each), amountOf(each.item, each.amount), each.by ?? ''])
    const shown = (cells: string[]) => (hasContainers ? cells : cells.slice(0, -1))
    printTable(stdout, shown([heading, 'amount', 'container']), rows.map(shown))
  }
  if (page.status !== 'damaged')
    printHeld('inventory', page.items, (item, units) => display.amount(item, units))
  if (page.debts.length > 0)
    printHeld('debts (+ is due to the player)', page.debts, (item, units) => display.change(item, units))
  if (page.earlier.length === 0) stdout.write('no earlier saves\n')
  else
    printTable(
      stdout,
      ['earlier save', 'time', 'kept at', 'server', 'changed after it'],
      page.earlier.map((save) => [
        save.id,
        isoTime(save.time_ms),
        reasonOf(save),
        save.server_id +
          (save.awaited_servers.length > 0 ? `\nawaits ${save.awaited_servers.join(', ')}` : ''),
        changesOf(save.changes_after, display),
      ]),
    )
  stdout.write(page.moves.length > 0 ? 'latest moves:\n' : 'no moves in the ledgers\n')
  for (const move of page.moves) await printEntry(context, display, move, `${move.server_id}  `)
  if (page.deals?.length) stdout.write('latest deals:\n')
  for (const deal of page.deals ?? []) await printEntry(context, display, deal, `${deal.server_id}  `)
  for (const note of page.notes) stderr.write(`${note}\n`)
}

export function nameOf({ item, label }: Amount): string {
  return label === null ? item : `${item} (${label})`
}

/** The quotes keep a game's text from passing for one of the store's own reasons. */
export function reasonOf({
  kept_for: keptFor,
  reason,
}: Pick<Page['earlier'][number], 'kept_for' | 'reason'>): string {
  return keptFor ? `"${plain(keptFor)}"` : reason
}

function statusOf({ server_id: server, status }: Page): string {
  return {
    offline: 'is offline',
    online: `is online on ${server}; this is the stored save`,
    unreconciled: `has not been reconciled since a session on ${server} ended without a last save`,
    unconfirmed: `has an open save on ${server}, of which this server cannot tell whether it still runs`,
    damaged: 'has a damaged save, which `saves restore` replaces with an earlier one',
  }[status]
}

function changesOf(changes: readonly Amount[] | null, display: ItemDisplay): string {
  if (changes === null) return 'unknown'
  const lines = changes
    .slice(0, CHANGES_SHOWN)
    .map((each) => `${display.change(each.item, each.amount)} ${nameOf(each)}`)
  if (changes.length > lines.length)
    lines.push(`and ${changes.length - lines.length} more, which --json lists`)
  return lines.join('\n') || 'nothing'
}
