import type { Command } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import { VERDICTS } from '../../admin/health/verdict.js'
import type { Given } from '../../admin/routes.js'
import { OverloadedError } from '../../base/model/errors.js'
import type { CommandContext } from '../../terminal/context.js'
import { type Paint, painter, printJson, printTable } from '../../terminal/output.js'
import { addClientOptions, ask, type CommonOptions } from './common.js'

type Health = Pick<Given<'health'>, 'verdict' | 'findings'>

const TONES = { healthy: 'good', warning: 'doubtful', failure: 'bad' } as const
/** The time for a fresh count of a large state. */
const SURVEY_MS = 20_000

export function addDoctor(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  addClientOptions(program.command('doctor').description('Check the health of a server and its mesh'))
    .addHelpText(
      'after',
      `\nGives one verdict, and a remedy for each finding. Exit code 0: healthy. 1: a warning. 2: a failure, which
includes a server that does not run or does not answer.`,
    )
    .action(async (options: CommonOptions) => setExitCode(VERDICTS.indexOf(await doctor(context, options))))
}

async function doctor(context: CommandContext, options: CommonOptions): Promise<Health['verdict']> {
  const { stdout, variables } = context
  const health = await ask(context, options, 'health', { fresh: true }, SURVEY_MS).catch(unanswered)
  if (options.json) {
    printJson(stdout, health)
    return health.verdict
  }
  const paint = painter(stdout, variables)
  stdout.write(`${describeVerdict(health, paint)}\n`)
  for (const { check, message, remedy, severity } of health.findings)
    stdout.write(`\n${paint(severity, TONES[severity])} (${check}): ${message}\n  ${remedy}\n`)
  const inTransit = ('servers' in health && health.in_transit) || '0'
  if (inTransit !== '0') stdout.write(`\n${inTransit} items are in transit between worlds\n`)
  const peers = 'servers' in health ? health.servers.filter(({ self }) => !self) : []
  const rows = peers.map(({ clock_offset_ms: offset, lag, server_id, status, version }) => [
    server_id,
    status,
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

/** The verdict in one line, with the worst finding. */
export function describeVerdict({ findings: [worst, ...others], verdict }: Health, paint: Paint): string {
  const more = others.length > 0 ? ` (and ${others.length} more)` : ''
  return paint(verdict, TONES[verdict]) + (worst ? `: ${worst.message}${more}` : '')
}

function unanswered(error: unknown): Health {
  if (!(error instanceof NoNodeError || error instanceof OverloadedError)) throw error
  const remedy =
    'Check the process and its log. An embedded node answers only if its game calls serveAdmin().'
  return {
    verdict: 'failure',
    findings: [{ check: 'process', severity: 'failure', message: error.message, remedy }],
  }
}
