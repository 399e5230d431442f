import type { Command } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import type { Given } from '../../admin/routes.js'
import { withDataDirOf } from '../../base/model/advised-commands.js'
import { OverloadedError } from '../../base/model/errors.js'
import { firstFew } from '../../base/util/first-few.js'
import { describeSpan } from '../../base/util/span.js'
import { isoTime } from '../../base/util/time-text.js'
import { VERDICTS } from '../../node/health/verdict.js'
import type { CommandContext } from '../../terminal/context.js'
import { type Paint, painter, printJson, printTable } from '../../terminal/output.js'
import { addClientOptions, ask, type CommonOptions } from './common.js'

type Health = Pick<Given<'health'>, 'verdict' | 'findings' | 'advice'> & { readonly server_id?: string }

const TONES = { healthy: 'good', warning: 'doubtful', failure: 'bad' } as const
/** Enough for the answers of all peers, also on a busy machine. */
const SURVEY_MS = 20_000
const MOST_NAMED = 5

/** What to do about a server whose socket takes a request and gives no answer. */
export const REMEDY_OF_SILENCE =
  'Its process exists, but may be frozen, blocked or still starting. Check its state with `ps`, and its log.'

export function addDoctor(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  addClientOptions(program.command('doctor').description('Check the health of every server of the mesh'))
    .addHelpText(
      'after',
      `\nGives one verdict, and a remedy for each finding. Exit code 0: healthy. 1: a warning. 2: a failure, which
includes a server that does not run or does not answer. Advice leaves the exit code alone.`,
    )
    .action(async (options: CommonOptions) => setExitCode(VERDICTS.indexOf(await doctor(context, options))))
}

async function doctor(context: CommandContext, options: CommonOptions): Promise<Health['verdict']> {
  const { stdout, variables } = context
  // The first question needs no survey, so a frozen process is recognised without waiting for one.
  const health = await ask(context, options, 'health', {})
    .then(() => ask(context, options, 'health', { fresh: true }, SURVEY_MS))
    .catch(unanswered)
  if (options.json) {
    printJson(stdout, health)
    return health.verdict
  }
  const paint = painter(stdout, variables)
  stdout.write(`${describeVerdict(health, paint)}\n`)
  for (const finding of health.findings) {
    const { check, found_on: servers = [], message, severity } = finding
    const isElsewhere = servers.length > 0 && !servers.includes(health.server_id!)
    const remedy = isElsewhere ? withDataDirOf(finding.remedy, servers[0]!) : finding.remedy
    stdout.write(
      `\n${paint(severity, TONES[severity])} (${check})${placeOf(finding, health)}: ${message}\n  ${remedy}\n`,
    )
  }
  for (const { message, remedy, topic } of health.advice ?? [])
    stdout.write(`\nadvice (${topic}): ${message}\n  ${remedy}\n`)
  const inTransit = ('servers' in health && health.in_transit) || '0'
  if (inTransit !== '0') stdout.write(`\n${inTransit} items are in transit between worlds\n`)
  if ('servers' in health && health.is_counting)
    stdout.write(
      '\nitems are still being counted, so findings about items out of reach may be missing or out of date\n',
    )
  if ('servers' in health && health.history !== undefined)
    stdout.write(`\nhistory: ${describeHistory(health.history, context.environment.clock.wallMs())}\n`)
  const peers = 'servers' in health ? health.servers.filter(({ self }) => !self) : []
  const rows = peers.map(({ clock_offset_ms: offset, lag, server_id, status, version }) => [
    server_id,
    // Servers that have left for good are not listed.
    status === 'left' ? 'stopped' : status,
    lag ? `${lag.writes} writes, ${(lag.ms / 1000).toFixed(1)} s` : 'unknown',
    offset === null ? 'unknown' : `${offset > 0 ? '+' : ''}${offset} ms`,
    version,
  ])
  if (rows.length > 0) {
    stdout.write('\n')
    printTable(stdout, ['peer', 'status', 'lag', 'clock', 'version'], rows)
  }
  return health.verdict
}

function describeHistory(history: Given<'health'>['history'], nowMs: number): string {
  if (!history) return 'this server keeps no ledger, so `rollback` cannot see what is done here'
  const reach = (sinceMs: number | null) =>
    sinceMs === null
      ? 'to its beginning'
      : `${describeSpan(Math.max(0, nowMs - sinceMs))}, to ${isoTime(sinceMs)}`
  return `for players, this server's ledger reaches back ${reach(history.players_since_ms)}; for machines, ${reach(history.machines_since_ms)}`
}

/** The verdict in one line, with the worst finding. */
export function describeVerdict(health: Health, paint: Paint): string {
  const [worst, ...others] = health.findings
  const more = others.length > 0 ? ` (and ${others.length} more)` : ''
  const verdict = paint(health.verdict, TONES[health.verdict])
  return verdict + (worst ? `${placeOf(worst, health)}: ${worst.message}${more}` : '')
}

/** Names the servers that have made a finding, unless it comes from the asked server alone. */
function placeOf({ found_on: servers = [] }: Health['findings'][number], { server_id }: Health): string {
  if (servers.every((server) => server === server_id)) return ''
  return ` on ${firstFew(servers, MOST_NAMED)}`
}

function unanswered(error: unknown): Health {
  if (!(error instanceof NoNodeError || error instanceof OverloadedError)) throw error
  const remedy =
    error instanceof NoNodeError
      ? 'Check the process and its log. `silo-mesh doctor` on another server shows the rest of the mesh.'
      : REMEDY_OF_SILENCE
  return {
    verdict: 'failure',
    findings: [{ check: 'process', severity: 'failure', message: error.message, remedy }],
  }
}
