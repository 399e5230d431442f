import type { ControlClient } from '../../admin/client.js'
import type { ClientInput } from '../../admin/route.js'
import type { Routes } from '../../admin/routes.js'
import { AbortedError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { shellWord } from '../../base/util/shell-word.js'
import { isoTime } from '../../base/util/time-text.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { allPlain, plain } from '../../terminal/visible.js'
import type { TimedOptions } from '../commands/common.js'
import { ExitCode } from '../exit-codes.js'
import { ItemDisplay } from '../item-display.js'
import { requireOneStorage } from '../ledger/namesakes.js'
import { addFinding, type Findings, isPartial, isUnfinished, noFindings, type Row } from './findings.js'
import { printDoubts, printDraft, printResult } from './print-findings.js'

export interface RunOptions extends TimedOptions {
  readonly dryRun?: boolean
  readonly yes?: boolean
  /** In milliseconds. */
  readonly wait?: number
}

type Client = ControlClient<Routes>
type Request = ClientInput<Routes['rollback_draft']>

/** The server keeps a draft until it is disposed of. */
interface Draft extends Disposable {
  readonly id: string
  readonly findings: Findings
  readonly hasMatched: boolean
}

const REPLAN_MS = 1_000
const HALFWAY = 'the rollback stopped halfway: repeat the command, and it does only the rest'

/** Plans, shows, asks and acts. Returns the exit code. */
export async function runRollback(
  context: CommandContext,
  client: Client,
  request: Request,
  options: RunOptions,
): Promise<number> {
  await requireOneStorage(client, request)
  const startedMs = context.environment.clock.wallMs()
  let piece = await runPiece(context, client, request, options)
  let { exitCode } = piece
  // A range without an end would grow with every piece.
  const rest =
    request.resume === undefined ? { ...request, until_ms: request.until_ms ?? startedMs } : request
  while (piece.hasMore && !options.dryRun) {
    piece = await runPiece(context, client, rest, { ...options, yes: true, wait: 0 }).catch(
      (error: unknown) => {
        throw stoppedHalfway(error)
      },
    )
    exitCode = Math.max(exitCode, piece.exitCode)
  }
  return exitCode
}

async function runPiece(
  context: CommandContext,
  client: Client,
  request: Request,
  options: RunOptions,
): Promise<{ exitCode: number; hasMore: boolean }> {
  const { stderr, stdout } = context
  const { dryRun = false, json, timeoutMs } = options
  const startedMs = context.environment.clock.wallMs()
  using draft = await settledDraft(context, client, { ...request, timeout_ms: timeoutMs }, options.wait ?? 0)
  const { findings } = draft
  const rows = [
    ...findings.plans.flatMap((plan) => plan.rows),
    ...findings.skipped,
    ...findings.restores,
    ...findings.halves,
    ...findings.unsure,
  ]
  const display = await ItemDisplay.of(
    client,
    rows.map(({ item }) => item),
  )
  const shown = json ? allPlain(findings) : findings
  printDraft(json ? stderr : stdout, shown, display)
  printDoubts(stderr, shown)
  if (request.into !== undefined && isPartial(findings) && findings.plans.length === 0)
    stderr.write(
      '--into waits for the operations that are left out, since they may give the same items back\n',
    )
  const isRefilled = ({ change, storage }: Row) => BigInt(change) > 0n && storage !== request.into
  if (request.into !== undefined && findings.plans.some((plan) => plan.rows.some(isRefilled)))
    stderr.write(
      'warning: --into redirects only deposits. Withdrawn items return to the storages from which they were taken\n',
    )
  const applied = !dryRun && findings.plans.length > 0
  if (applied) {
    if (findings.has_more || findings.plans.some((plan) => plan.rows.length > 0 || plan.action === 'undo'))
      await confirm(context, 'Go ahead?', options.yes)
    findings.plans = await act(context, client, draft.id, timeoutMs)
  }
  if (json) printJson(stdout, { applied, has_matched: draft.hasMatched, ...findings })
  else if (applied) for (const plan of findings.plans) printResult(stdout, plan, display)
  else stdout.write(`${whyUnchanged(draft)}\n`)
  if (isPartial(findings) && !dryRun)
    stderr.write(`To finish later: silo-mesh rollback ${plain(wordsOf(request, startedMs))}\n`)
  return { exitCode: exitCodeOf(findings), hasMore: findings.has_more }
}

function whyUnchanged({ findings, hasMatched }: Draft): string {
  const isOutstanding = findings.earlier.some(({ progress }) => progress !== 'done')
  if (findings.plans.length > 0 || isPartial(findings) || isOutstanding) return 'Nothing has changed.'
  if (!hasMatched)
    return 'No operation matches. Check the names and the time range with `silo-mesh ledger --all`.'
  if (findings.unsure_count > 0) return 'Nothing has changed.'
  if (findings.earlier.length + findings.restores.length > 0) return 'There is nothing more to roll back.'
  return 'The matching operations cancel each other out, so there is nothing to roll back.'
}

function exitCodeOf(findings: Findings): number {
  const { earlier, plans } = findings
  // Without a plan of its own, the command is only as complete as the rollbacks that it relies on.
  const reliesOn = (state: string) => plans.length === 0 && earlier.some(({ progress }) => progress === state)
  if (isUnfinished(findings) || reliesOn('unfinished')) return ExitCode.tryAgain
  const isShort = plans.some((plan) => plan.rows.some(({ obstacle }) => obstacle !== null))
  return isShort || reliesOn('short') ? ExitCode.failed : ExitCode.ok
}

/** The request as options for a shell, with absolute times, since a relative one moves on. */
function wordsOf(request: Request, nowMs: number): string {
  const { by, into, item, loose, resume, since_ms: sinceMs, storage, until_ms: untilMs, world } = request
  if (resume !== undefined) return `--resume ${resume}`
  const times = { since: isoTime(sinceMs ?? 0), until: isoTime(untilMs ?? nowMs) }
  const options = Object.entries({ by, storage, world, item, ...times, into }).flatMap(([name, value]) =>
    value === undefined ? [] : `--${name} ${shellWord(value)}`,
  )
  return [...options, ...(loose ? [] : ['--exact'])].join(' ')
}

/** Plans again until nothing is skipped or the time is up. The range ends when the wait begins, or it might never settle. */
async function settledDraft(
  context: CommandContext,
  client: Client,
  request: Request,
  waitMs: number,
): Promise<Draft> {
  const { clock, scheduler } = context.environment
  const endMs = clock.monotonicMs() + waitMs
  const fixed = { ...request, until_ms: request.until_ms ?? clock.wallMs() }
  for (let round = 0; ; round++) {
    const draft = await makeDraft(client, round === 0 ? request : fixed)
    if (draft.findings.skipped.length === 0 || clock.monotonicMs() >= endMs) return draft
    draft[Symbol.dispose]()
    if (round === 0) context.stderr.write('waiting until the operations are saved and settled\n')
    await pause(scheduler, REPLAN_MS)
  }
}

async function makeDraft(client: Client, request: Request): Promise<Draft> {
  const released = new AbortController()
  const lines = client.follow('rollback_draft', request, released.signal)
  const findings = noFindings()
  // Leaving a `for await` would close the response, and with it the draft.
  for (let next = await lines.next(); !next.done; next = await lines.next()) {
    const line = next.value
    if (line.type === 'ready')
      return {
        id: line.draft,
        findings: {
          ...findings,
          halves: line.halves ?? [],
          unsure: line.unsure ?? [],
          unsure_count: line.unsure_count ?? 0,
          has_more: line.has_more ?? false,
        },
        hasMatched: line.has_matched,
        [Symbol.dispose]: () => released.abort(),
      }
    addFinding(findings, line)
  }
  throw new AbortedError('the server stopped while it planned the rollback')
}

async function act(context: CommandContext, client: Client, draft: string, timeoutMs: number) {
  const { signal, release } = context.interruption()
  const result = noFindings()
  let progress: ProgressBar | undefined
  try {
    for await (const line of client.follow('rollback_run', { draft, timeout_ms: timeoutMs }, signal)) {
      if (line.type !== 'progress') addFinding(result, line)
      else {
        progress ??= new ProgressBar(context, 'rolling back', line.total)
        progress.update(line.done)
      }
    }
    if (signal.aborted || result.plans.length === 0) throw new AbortedError('it was interrupted')
    return result.plans
  } catch (error) {
    throw progress ? stoppedHalfway(error) : error
  } finally {
    progress?.end()
    release()
  }
}

/** The cause's own advice may say that nothing has changed, which is no longer true. */
function stoppedHalfway(cause: unknown): AbortedError {
  const saysSo = cause instanceof AbortedError && cause.message.includes(HALFWAY)
  return saysSo ? cause : new AbortedError(HALFWAY, { cause })
}
