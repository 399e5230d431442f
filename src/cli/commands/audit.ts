import type { Command } from 'commander'
import { MAX_AUDIT_TIMEOUT_MS } from '../../admin/routes/reports.js'
import type { Given } from '../../admin/routes.js'
import { FORGERY_TEXTS } from '../../mesh/gossip/core/signed-sum.js'
import type { CommandContext } from '../../terminal/context.js'
import { type Paint, painter, printJson, printTable } from '../../terminal/output.js'
import { ExitCode } from '../exit-codes.js'
import { displayOf, type ItemDisplay } from '../item-display.js'
import { addClientOptions, type TimedOptions, wholeNumber, withClient } from './common.js'

type Line = Given<'audit_mesh'>
type Server = Omit<Extract<Line, { type: 'server' }>, 'type'>
type Conclusion = Omit<Extract<Line, { type: 'outcome' }>, 'type'>
type Outcome = Conclusion['outcome']
type Books = NonNullable<Server['books']>

const DEFAULT_TIMEOUT_MS = 30_000
/** An audit that takes longer than this prints its progress. */
const QUIET_MS = 1_000
const EXIT_CODES: Readonly<Record<Outcome, number>> = {
  balanced: ExitCode.ok,
  mismatch: ExitCode.failed,
  incomplete: ExitCode.tryAgain,
}

export function addAudit(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program
    .command('audit')
    .description('Compare all servers and check their sums')
    .option(
      '--timeout-ms <ms>',
      'how long to try; the report names whatever was not compared by then',
      wholeNumber(1, MAX_AUDIT_TIMEOUT_MS),
      DEFAULT_TIMEOUT_MS,
    )
  addClientOptions(command).addHelpText(
    'after',
    `
Goes over every cell of every server that this one is linked with, while they work on, and compares what both know;
and over the books of each: deposited - withdrawn + compensated = rights = quantity, not negative unless provisional
withdrawals explain it. Exit code 0: balanced. 1: a mismatch: keep the data directories. It is a defect, unless two
processes ran on copies of one data directory and spent the same items; both are named. An operation id that took
effect twice is also a mismatch until it is resolved. 75: no mismatch was found, but
not every server could be reached or compared in time.`,
  )
  command.action(async (options: TimedOptions) => setExitCode(EXIT_CODES[await audit(context, options)]))
}

async function audit(context: CommandContext, options: TimedOptions): Promise<Outcome> {
  const { stdout, stderr, variables, environment } = context
  const startMs = environment.clock.monotonicMs()
  const servers: Server[] = []
  const conclusion = await withClient(context, options, async (client): Promise<Conclusion> => {
    for await (const line of client.stream('audit_mesh', { timeout_ms: options.timeoutMs })) {
      if (line.type === 'outcome') return line
      if (line.type === 'server') {
        const { type: _, ...server } = line
        servers.push(server)
      } else if (environment.clock.monotonicMs() - startMs > QUIET_MS)
        stderr.write(`audited ${line.done} of about ${line.total} cells and items\n`)
    }
    return { outcome: 'incomplete', other_groups: [] }
  })
  const { outcome, other_groups, duplicates = [], in_transit = '0' } = conclusion
  if (options.json) {
    printJson(stdout, { outcome, servers, other_groups, duplicates, in_transit })
    return outcome
  }
  const paint = painter(stdout, variables)
  printTable(
    stdout,
    ['server', 'state', 'items', 'books'],
    servers.map(({ server_id, state, books }) => [
      server_id,
      state === 'self' ? 'this server' : paintState(state, paint),
      books ? String(books.items) : '',
      books ? describeBooks(books) : 'not reported',
    ]),
  )
  const faulty = servers.flatMap(({ books }) => (books ? [...books.wrong, ...books.overdrawn] : []))
  const display = await displayOf(
    context,
    options,
    faulty.map(({ item }) => item),
  )
  for (const server of servers) for (const line of explain(server, display)) stdout.write(`${line}\n`)
  for (const { server_id, group_id } of other_groups)
    stdout.write(`${server_id} belongs to another Raft group, ${group_id}: see \`silo-mesh status\`\n`)
  for (const duplicate of duplicates) stdout.write(`${describeDuplicate(duplicate, display)}\n`)
  if (in_transit !== '0') stdout.write(`${in_transit} items are in transit between worlds\n`)
  const tone = { balanced: 'good', mismatch: 'bad', incomplete: 'doubtful' } as const
  stdout.write(`${paint(outcome, tone[outcome])}\n`)
  if (outcome === 'mismatch')
    stderr.write(
      servers.some(isDefect) || other_groups.length > 0
        ? 'unless `silo-mesh doctor` finds a damaged disk, this is a bug in silo-mesh: keep the data directories and logs of these servers\n'
        : duplicates.some(({ state }) => state === 'unresolved')
          ? 'an operation took effect more than once: `silo-mesh duplicate list` says how to resolve it\n'
          : 'more was withdrawn than there was: two processes have run on copies of one data directory, or it is a defect\n',
    )
  else if (outcome === 'incomplete')
    stderr.write(
      'no fault was found, but the audit is incomplete; repeat it when all servers are linked, or with a longer timeout\n',
    )
  return outcome
}

function describeDuplicate(
  duplicate: NonNullable<Conclusion['duplicates']>[number],
  display: ItemDisplay,
): string {
  const { attempts, operation_id, state, storage, world } = duplicate
  const made = attempts.map((attempt) => {
    const { operation, takenBack } = display.attempt(attempt)
    return `${operation} on ${attempt.server_id}${attempt.taken_back === '0' ? '' : ` (${takenBack} taken back)`}`
  })
  const place = world === null ? storage : `${storage} (${world})`
  return `${place}: operation ${JSON.stringify(operation_id)} is duplicated, ${state}: ${made.join('; ')}`
}

function paintState(state: Server['state'], paint: Paint): string {
  return paint(state, state === 'equal' ? 'good' : state === 'differs' ? 'bad' : 'doubtful')
}

/** An overdraw alone is not counted as a defect, since two processes may have spent the same rights. */
function isDefect({ books, state }: Server): boolean {
  return state === 'differs' || (books !== null && (books.wrong_count > 0 || books.altered.length > 0))
}

function describeBooks({ wrong_count, overdrawn_count, altered }: Books): string {
  const faults = [
    wrong_count > 0 && `${wrong_count} do not add up`,
    overdrawn_count > 0 && `${overdrawn_count} overdrawn`,
    altered.length > 0 && `${altered.length} replicas altered`,
  ]
  return faults.filter((fault) => fault !== false).join(', ') || 'balanced'
}

function explain({ server_id, differences, undecided, books }: Server, display: ItemDisplay): string[] {
  const lines: string[] = []
  for (const difference of differences) {
    const items = difference.items.map(({ storage, item }) => `${storage} ${item}`)
    const what = items.length > 0 ? `: ${items.join(', ')}` : ''
    lines.push(`${server_id} differs in what ${placeOf(difference)} wrote${what}`)
  }
  for (const place of undecided)
    lines.push(`${server_id} could not be compared for the writes of ${placeOf(place)}`)
  for (const place of books?.altered ?? [])
    lines.push(`${server_id}: cells of ${placeOf(place)} do not match their checksum`)
  for (const { carriers, state, ...place } of books?.forgeries ?? [])
    lines.push(
      `${server_id}: ${placeOf(place)}: ${FORGERY_TEXTS[state]}; they came by ${carriers.join(', ')}`,
    )
  for (const item of books?.wrong ?? []) {
    const { storage: _, world: __, item: ___, in_transit: ____, ...amounts } = item
    const sums = Object.entries(amounts).map(
      ([amount, value]) => `${amount.replace('_', ' ')} ${display.amount(item.item, value)}`,
    )
    lines.push(`${server_id}: ${nameOf(item, display)}: ${sums.join(', ')}`)
  }
  for (const item of books?.overdrawn ?? []) {
    const takers = item.withdrawn_by.map(
      ({ replica, withdrawn }) => `${display.amount(item.item, withdrawn)} by ${replica}`,
    )
    const by = takers.length > 0 ? `; withdrawn: ${takers.join(', ')}` : ''
    lines.push(
      `${server_id}: ${nameOf(item, display)}: ${display.amount(item.item, item.missing)} more withdrawn than there was${by}`,
    )
  }
  return lines
}

function nameOf(
  { in_transit: isInTransit, storage, world, item }: Books['wrong'][number],
  display: ItemDisplay,
): string {
  const place = `${storage}${world === null ? '' : ` (${world})`}`
  return `${isInTransit ? 'in transit to ' : ''}${place} ${display.item(item)}`
}

function placeOf({ world, replica }: Server['undecided'][number]): string {
  return world === null ? replica : `${replica} (${world})`
}
