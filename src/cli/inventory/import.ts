import { ControlClient } from '../../admin/client.js'
import { ReportedError } from '../../admin/problem.js'
import { type Routes, routes } from '../../admin/routes.js'
import { AbortedError } from '../../base/model/errors.js'
import { decodeText, lineAt } from '../../base/util/decode-text.js'
import { readFileBytes } from '../../base/util/file-bytes.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { plain } from '../../terminal/visible.js'
import type { TimedOptions } from '../commands/common.js'
import { findDataDir } from '../data-directory.js'
import { UsageError } from '../errors.js'
import { type ImportPlan, type PlanOptions, planImport, type Row } from './import-plan.js'

/** The largest file that is imported at once. It is checked in memory, which takes about ten times its size. */
export const MAX_IMPORT_BYTES = 256 * 1024 * 1024
/** Enough requests to hide the disk's latency, and few enough that a game's tick never waits behind many batches. */
const IN_FLIGHT = 2
const LINES_SHOWN = 1_000
const BATCH_MS = 60_000

export interface ImportOptions extends TimedOptions, PlanOptions {
  readonly dryRun?: boolean
  readonly encoding?: string
  readonly local?: boolean
}

interface Batch {
  readonly world: string | undefined
  readonly batch: number
  readonly rows: Row[]
}

export async function importFile(
  context: CommandContext,
  path: string,
  options: ImportOptions,
): Promise<void> {
  const client = new ControlClient(routes, await findDataDir(options.dataDir, context))
  const rules = await client.call('inventory_rules', {})
  const text = await readText(context, path, options.encoding)
  const checking = new ProgressBar(context, 'checking', lineAt(text, text.length))
  const plan = planImport(text, rules, options, (line) => checking.update(line))
  checking.end()
  if (plan.problems.length > 0) refuse(context, path, plan, options)
  if (plan.ignoredColumns.length > 0)
    context.stderr.write(`ignored columns: ${plain(plan.ignoredColumns.join(', '))}\n`)
  const due = await batchesDue(client, plan, options)
  const dryRun = options.dryRun ?? false
  const added = dryRun
    ? due.reduce((sum, { rows }) => sum + rows.length, 0)
    : await apply(context, client, plan, due)
  const before = plan.rows - added
  if (options.json) {
    const counts = {
      rows: plan.rows,
      items: plan.items.toString(),
      rows_added: added,
      rows_imported_before: before,
    }
    printJson(context.stdout, { id: plan.id, dry_run: dryRun, ...counts })
  } else if (plan.rows === 0) context.stdout.write('the file has no rows with items\n')
  else if (added === 0)
    context.stdout.write(
      `all ${plan.rows} rows were imported before, so nothing changes. To add them once more, pass --again with a new label\n`,
    )
  else {
    const rest = before > 0 ? `; the other ${before} were imported before` : ` with ${plan.items} items`
    context.stdout.write(`${dryRun ? 'would import' : 'imported'} ${added} rows${rest}\n`)
  }
}

/** @throws UsageError */
async function readText(
  { environment }: CommandContext,
  path: string,
  encoding: string | undefined,
): Promise<string> {
  const tooLarge = (size: number) =>
    new UsageError(`${path} has ${size} bytes, and an import has at most ${MAX_IMPORT_BYTES}: split the file`)
  const bytes = await readFileBytes(environment.disk, path, MAX_IMPORT_BYTES, tooLarge)
  if (!bytes) throw new UsageError(`there is no file ${path}`)
  if (/^(504b0304|d0cf11e0|1f8b)/.test(Buffer.from(bytes.subarray(0, 4)).toString('hex')))
    throw new UsageError(`${path} is a workbook or an archive: save or unpack it as CSV`)
  if (encoding !== undefined) {
    try {
      return new TextDecoder(encoding, { fatal: true }).decode(bytes)
    } catch (cause) {
      throw new UsageError(`${path} cannot be read with --encoding ${encoding}`, { cause })
    }
  }
  const { invalidLine, text } = decodeText(bytes)
  if (invalidLine === undefined) return text
  throw new UsageError(
    `${path}: line ${invalidLine} is not UTF-8. Save the file as "CSV UTF-8", or name its encoding, such as --encoding windows-1252`,
  )
}

function refuse(
  context: CommandContext,
  path: string,
  { problems }: ImportPlan,
  { json }: ImportOptions,
): never {
  if (json) printJson(context.stdout, { problems: [...problems] })
  else
    for (const { line, problem } of problems.slice(0, LINES_SHOWN))
      context.stderr.write(`${plain(`${path}: line ${line}: ${problem}`)}\n`)
  const rest = problems.length > LINES_SHOWN && !json ? ', of which --json lists all' : ''
  throw new UsageError(
    `${path} has ${problems.length} bad line${problems.length === 1 ? '' : 's'}${rest}; nothing was imported`,
  )
}

/** Leaves out the batches that an earlier run has applied, on whichever server. */
async function batchesDue(
  client: ControlClient<Routes>,
  { batches, id }: ImportPlan,
  { local, timeoutMs }: ImportOptions,
): Promise<Batch[]> {
  const due: Batch[] = []
  for (const [name, list] of batches) {
    const world = name || undefined
    const asked = { id, world, batches: list.length, local, timeout_ms: timeoutMs }
    const { applied } = await client.call('import_progress', asked, timeoutMs).catch(explainAbsence)
    const done = new Set(applied)
    for (const [batch, rows] of list.entries()) if (!done.has(batch)) due.push({ world, batch, rows })
  }
  return due
}

function explainAbsence(error: unknown): never {
  if (error instanceof ReportedError && error.code === 'READ_LEVEL_NOT_REACHED')
    error.message +=
      '. Nothing was imported, because an absent server may have imported this file. If none has, pass --local'
  throw error
}

/** Returns how many rows were added. */
async function apply(
  context: CommandContext,
  client: ControlClient<Routes>,
  { id }: ImportPlan,
  due: readonly Batch[],
): Promise<number> {
  const { signal, release } = context.interruption()
  const progress = new ProgressBar(context, 'importing', due.length)
  let next = 0
  let added = 0
  let failure: unknown
  const work = async () => {
    while (next < due.length && failure === undefined) {
      const batch = due[next++]!
      try {
        if (signal.aborted) throw new AbortedError('the import was interrupted')
        const { applied } = await client.call('import_batch', { id, ...batch }, BATCH_MS)
        if (applied) added += batch.rows.length
      } catch (error) {
        failure ??= error
      }
      progress.update(next)
    }
  }
  await Promise.all(Array.from({ length: IN_FLIGHT }, work))
  progress.end()
  release()
  if (failure === undefined) return added
  context.stderr.write(`stopped after ${added} rows. Repeat the same command, and it imports only the rest\n`)
  throw failure
}
