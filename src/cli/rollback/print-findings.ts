import { describeSpan } from '../../base/util/span.js'
import { isoTime } from '../../base/util/time-text.js'
import { whyUnanswered } from '../../history/core/shortfalls.js'
import type { TextSink } from '../../terminal/context.js'
import { printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { type ItemDisplay, placeName } from '../item-display.js'
import type { Findings, Plan, Row } from './findings.js'

/** The most rows of one table. */
const ROWS_SHOWN = 200

const LEFT_OUT = 'so its operations are left for later'
const DOUBTS: Readonly<Record<string, string>> = {
  unsettled: `has too many operations that are not saved yet, ${LEFT_OUT}`,
  retiring: `is gone, but its retirement is not over (see \`silo-mesh status\`), ${LEFT_OUT}`,
  'copy-away': `is gone, and a keeper that may have more of its lines is away, ${LEFT_OUT}`,
  'copy-only':
    'has lost ledger lines that only a keeper has. `ledger --all` shows them, but they are not rolled back',
  uncopied:
    'is gone, and its copy lacks the lines of its machines, or it wrote in worlds of which no keeper has all lines',
  provisional: 'is gone, and its provisional withdrawals that were still open are left out',
}
const SKIPPED = {
  save: 'a save can still undo it',
  withdrawal: 'a withdrawal is not settled',
  duplicate: 'a duplicate is being taken back',
} as const
const OUTSTANDING = { unfinished: 'is unfinished', short: 'did not find all of the items' } as const
const OBSTACLES = {
  gone: 'the storage no longer holds them',
  rights: 'a server that is away holds the rights',
  world: 'this server does not host the world',
  data: "the mesh no longer has the item's data",
} as const

export function describeSelection(selection: Plan['selection']): string {
  const { by, item, since_ms, storage, until_ms, world } = selection
  const place = storage && `in ${storage}${world ? ` (${world})` : ''}`
  const names = [by && `by ${by}`, item && `of ${item}`, place].filter(Boolean)
  return `${names.join(' ')} from ${isoTime(since_ms)} until ${isoTime(until_ms)}`
}

/** Everything that the operator should know before confirming. */
export function printDraft(sink: TextSink, findings: Findings, display: ItemDisplay): void {
  const { actors, earlier, halves, overfull, plans, restores, skipped } = findings
  for (const plan of plans) {
    const title = { new: 'Rollback', resume: 'The rest of rollback', undo: 'The undo of rollback' }[
      plan.action
    ]
    sink.write(`${title} ${plan.id}, of the operations ${describeSelection(plan.selection)}\n`)
    printRows(sink, ['storage', 'item', 'change'], plan.rows, (row) => [
      placeName(row),
      display.item(row.item),
      display.change(row.item, row.change),
    ])
    const why =
      plan.action === 'undo' ? 'which the rollback took' : 'because whoever withdrew them still holds them'
    for (const { amount, item } of plan.created)
      sink.write(`This creates ${display.amount(item, amount)} ${display.item(item)}, ${why}.\n`)
    printDestroyed(sink, plan, display)
    printShortfalls(sink, plan, display, 'It cannot reverse:')
  }
  if (halves.length > 0)
    sink.write(
      'This reverses only half of some trades or moves. Select by --by alone to reverse both. What stays includes:\n',
    )
  printRows(sink, ['storage', 'item', 'change that stays'], halves, (row) => [
    placeName(row),
    display.item(row.item),
    display.change(row.item, row.change),
  ])
  printUnsure(sink, findings, display)
  if (findings.has_more)
    sink.write(
      'This is one part of a larger rollback. The other storages follow without a further question, and each part has its own id.\n',
    )
  for (const { id, progress } of earlier) {
    const rest =
      progress === 'done' ? '.' : `, which ${OUTSTANDING[progress]}: silo-mesh rollback --resume ${id}`
    sink.write(`Matching operations were already rolled back by ${id}${rest}\n`)
  }
  if (restores.length > 0) sink.write('Left out, because restore-storage has already set them back:\n')
  printRows(sink, ['storage', 'item', 'operations from', 'until'], restores, (restore) => [
    placeName(restore),
    display.item(restore.item),
    isoTime(restore.backup_ms),
    isoTime(restore.time_ms),
  ])
  if (actors.length > 1)
    sink.write(`The name matches several actors: ${actors.join(', ')}. --exact takes only one.\n`)
  if (overfull.length > 0)
    sink.write(`These storages will exceed their capacity: ${overfull.map(placeName).join(', ')}\n`)
  if (skipped.length > 0) sink.write('Skipped for now, since --wait was not given or has run out:\n')
  printRows(sink, ['server', 'storage', 'item', 'change', 'since', 'why'], skipped, (row) => [
    row.server_id,
    placeName(row),
    display.item(row.item),
    display.change(row.item, row.change),
    isoTime(row.since_ms),
    SKIPPED[row.reason],
  ])
  if (skipped.some(({ reason }) => reason === 'save'))
    sink.write(
      'An online player or a loaded chunk is saved soon, so add --wait 1m. If a player will not return, run `silo-mesh saves settle --player <id>` on that server, or --world <id> for a chunk, and repeat this command. `silo-mesh saves` lists the ids.\n',
    )
}

function printUnsure(sink: TextSink, { unsure, unsure_count: count }: Findings, display: ItemDisplay): void {
  if (count === 0) return
  sink.write(
    'Left out, because a save may have undone these moves where ledger lines are missing. Check the storages, and correct them by hand:\n',
  )
  printRows(sink, ['storage', 'item', 'change'], unsure, (row) => [
    placeName(row),
    display.item(row.item),
    display.change(row.item, row.change),
  ])
  if (count > unsure.length)
    sink.write(`and ${count - unsure.length} more: narrow the selection to see them\n`)
}

function printDestroyed(sink: TextSink, plan: Plan, display: ItemDisplay): void {
  const { action, destroyed = [], destroyed_kinds: kinds = 0 } = plan
  if (kinds === 0) return
  const listed = destroyed.map(({ amount, item }) => `${display.amount(item, amount)} ${display.item(item)}`)
  const more = kinds > listed.length ? ` and ${kinds - listed.length} other kinds of item` : ''
  const remedy = action === 'new' ? ' No inventory gets them back; to keep them, add --into <storage>.' : ''
  sink.write(`This destroys ${listed.join(', ')}${more}.${remedy}\n`)
}

function describeClock(offsetMs: number): string {
  const span = describeSpan(Math.abs(offsetMs))
  const [side, lost, flag] = offsetMs < 0 ? ['behind', 'first', '--since'] : ['ahead', 'last', '--until']
  return `has a clock that is ${span} ${side}, so the time range is shifted there and misses its ${lost} ${span}. Widen ${flag}, after a look at \`silo-mesh ledger --all\``
}

export function printDoubts(sink: TextSink, { doubts }: Findings): void {
  const departed = doubts.filter(({ cause }) => cause === 'departed').map(({ server_id }) => server_id)
  if (departed.length > 0)
    sink.write(
      `warning: servers that have left or were retired may have had lines in this time that no keeper has: ${departed.join(', ')}\n`,
    )
  for (const { cause, error, offset_ms: offsetMs, server_id, since_ms: sinceMs, time_ms: timeMs } of doubts) {
    if (cause === 'departed') continue
    if (cause === 'unreachable' || cause === 'silent' || cause === 'no-ledger') {
      const why = whyUnanswered({ state: cause, ...(error && { error }) })
      sink.write(
        `warning: ${server_id} ${plain(why)}, ${cause === 'no-ledger' ? 'so its operations are missing' : LEFT_OUT}\n`,
      )
      continue
    }
    const when = isoTime(timeMs ?? 0)
    const gap =
      cause === 'removed'
        ? `has removed lines from before ${when}`
        : `has a gap in its ledger (${cause}, noticed at ${when})`
    const span = sinceMs === undefined ? '' : ` from ${isoTime(sinceMs)} until ${when}`
    const known = offsetMs === undefined ? DOUBTS[cause] : describeClock(offsetMs)
    sink.write(`warning: ${server_id} ${known ?? `${gap}, so operations${span} may be missing`}\n`)
  }
}

export function printResult(sink: TextSink, plan: Plan, display: ItemDisplay): void {
  const { action, id, rows } = plan
  if (rows.length === 0 && plan.other_worlds.length === 0) {
    sink.write(`No change of rollback ${id} remained to be made.\n`)
    return
  }
  const whole = rows.filter(({ obstacle }) => obstacle === null).length
  const partial = rows.filter(
    ({ change, obstacle, short }) => obstacle && change.replace('-', '') !== short,
  ).length
  const made = `Made ${whole} of ${rows.length} changes${partial > 0 ? ` in full, and ${partial} in part` : ''}.`
  sink.write(action === 'undo' ? `${made}\n` : `${made} To reverse them: silo-mesh rollback --undo ${id}\n`)
  printShortfalls(sink, plan, display, 'Not reversed:')
  if (whole < rows.length) sink.write(`To try the rest again: silo-mesh rollback --resume ${id}\n`)
}

function printShortfalls(sink: TextSink, plan: Plan, display: ItemDisplay, title: string): void {
  const short = plan.rows.filter(({ obstacle }) => obstacle !== null && obstacle !== 'world')
  if (short.length > 0) sink.write(`${title}\n`)
  printRows(sink, ['storage', 'item', 'amount', 'why', 'withdrawn there since by'], short, (row) => [
    placeName(row),
    display.item(row.item),
    display.amount(row.item, row.short),
    OBSTACLES[row.obstacle!],
    takersOf(row, display),
  ])
  printReceivers(sink, plan, display)
  for (const world of plan.other_worlds)
    sink.write(
      `World ${world} needs a server that hosts it. Once this rollback has run, continue it there with \`rollback --resume ${plan.id}\`\n`,
    )
}

function printReceivers(sink: TextSink, plan: Plan, display: ItemDisplay): void {
  const { receivers = [] } = plan
  if (receivers.length > 0) sink.write('Passed on in deals, which a rollback does not reverse:\n')
  printRows(sink, ['item', 'amount', 'from', 'received by'], receivers, ({ amount, from, item, to }) => [
    display.item(item),
    display.amount(item, amount),
    from,
    to.join('\n'),
  ])
  if (plan.has_more_receivers)
    sink.write('Not all deals were followed. See: silo-mesh ledger --all --deals --item <item>\n')
}

function takersOf({ item, obstacle, takers }: Row, display: ItemDisplay): string {
  if (obstacle !== 'gone') return ''
  if (takers === null) return 'see: ledger --storage … --sum player'
  return takers.map(({ amount, by }) => `${by ?? '(no name)'}: ${display.amount(item, amount)}`).join('\n')
}

function printRows<Each>(
  sink: TextSink,
  head: string[],
  rows: readonly Each[],
  cells: (row: Each) => string[],
): void {
  if (rows.length > 0) printTable(sink, head, rows.slice(0, ROWS_SHOWN).map(cells))
  if (rows.length > ROWS_SHOWN) sink.write(`and ${rows.length - ROWS_SHOWN} more, which --json lists\n`)
}
