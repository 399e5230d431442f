import type { Given } from '../../admin/routes.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson } from '../../terminal/output.js'
import { type ItemDisplay, placeName } from '../item-display.js'

export type Entry = Given<'ledger'>
type Gap = Extract<Entry, { type: 'gap' }>

/** How wide a column is unless its text is longer. */
const WIDTHS = [10, 12, 30, 8, 20]

/** Prints one line for a person, or JSON if there is no display. */
export async function printEntry(
  { stdout, variables }: CommandContext,
  display: ItemDisplay | undefined,
  entry: Entry,
  server = '',
): Promise<void> {
  if (!display) return printJson(stdout, entry)
  const start = `${isoTime(entry.time_ms)}  ${server}`
  if (entry.type === 'gap') {
    stdout.write(`${painter(stdout, variables)(start + describeGap(entry), 'doubtful')}\n`)
    return
  }
  await display.learn([entry.item])
  stdout.write(`${start}${describeLine(entry, display)}\n`)
}

function describeLine(line: Exclude<Entry, Gap>, display: ItemDisplay): string {
  const { item, amount, by, outcome, code, kind, undoes, withdrawal_id, operation_id } = line
  const columns = [...actionOf(line), display.item(item), display.amount(item, amount), by ?? '-']
  const scopes = line.scopes?.filter((scope) => scope !== by && scope !== undoes?.by) ?? []
  const details = [
    scopes.length > 0 && `for ${scopes.join(', ')}`,
    line.partners ? `with ${line.partners.join(', ')}` : false,
    line.operator ? `moved by ${line.operator}` : false,
    kind === 'provisional' && 'provisional',
    code !== null && code,
    withdrawal_id !== null && `withdrawal ${withdrawal_id}`,
    operation_id !== null && `operation ${operation_id}`,
    undoes ? `undoes ${undoes.by ?? '-'} of ${isoTime(undoes.time_ms)}` : false,
  ].filter((detail) => detail !== false)
  const padded = columns.map((text, position) => text.padEnd(WIDTHS[position]!))
  return [...padded, outcome, ...details].join('  ')
}

function actionOf(line: Exclude<Entry, Gap>): [action: string, place: string] {
  const isGain = line.type === 'deposit'
  if (line.partners) return [isGain ? 'got' : 'gave', '(deal)']
  if (line.outcome === 'restored') return [isGain ? 'created' : 'removed', '(inventory)']
  return [line.type, placeName(line)]
}

function describeGap(gap: Gap): string {
  const count = gap.missing === null ? 'lines may be missing' : `${gap.missing} lines are missing`
  const since = gap.since_ms ? ` since ${isoTime(gap.since_ms)}` : ''
  return `-- ${count}${since}: ${gap.reason}`
}
