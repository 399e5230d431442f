import { ControlClient } from '../../admin/client.js'
import { ReportedError } from '../../admin/problem.js'
import { type Routes, routes } from '../../admin/routes.js'
import { AbortedError, FileNotFoundError } from '../../base/model/errors.js'
import { decodeText, invalidLineIn, lineAt } from '../../base/util/decode-text.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { chunksOfFile } from '../../platform/standard-streams.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { ProgressBar } from '../../terminal/progress-bar.js'
import { plain } from '../../terminal/visible.js'
import type { TimedOptions } from '../commands/common.js'
import { UsageError } from '../errors.js'
import { ItemDisplay } from '../item-display.js'
import { bindImport } from './import-binding.js'
import { type Batching, type ImportPlan, type PlanOptions, planImport, type Row } from './import-plan.js'

/** The largest file that is imported at once. It is checked in memory, which takes about ten times its size. */
export const MAX_IMPORT_BYTES = 256 * 1024 * 1024
/** Enough requests to hide the disk's latency, and few enough that a game's tick never waits behind many batches. */
const IN_FLIGHT = 2
const LINES_SHOWN = 1_000
const BATCH_MS = 60_000
const PACK_MS = 600_000
/** How long a mere hint waits for the Raft group. */
const HINT_MS = 2_000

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
  if (!options.json) reportRounded(context, plan)
  await hintAtUpperCase(context, client, plan)
  const dryRun = options.dryRun ?? false
  using binding =
    dryRun || plan.rows === 0 ? undefined : await bindImport(context, client, plan.sorted.id, options)
  const { batching, due } = await batchesDue(client, plan, options)
  const added = dryRun
    ? due.reduce((sum, { rows }) => sum + rows.length, 0)
    : await apply(context, client, batching.id, due, binding?.lost)
  const doubled = await doubledRows(client, batching)
  if (!options.json) reportDoubled(context, doubled, new ItemDisplay(rules.item_scales, rules.item_namespace))
  const before = plan.rows - added
  if (options.json) {
    const counts = {
      rows: plan.rows,
      items: plan.items.toString(),
      rows_added: added,
      rows_imported_before: before,
      ...(options.round && { rounded: plan.rounded.map((item) => ({ ...item })) }),
      ...(doubled.length > 0 && { doubled }),
    }
    printJson(context.stdout, { id: batching.id, dry_run: dryRun, ...counts })
  } else if (plan.rows === 0) context.stdout.write('the file has no rows with items\n')
  else if (added === 0) {
    context.stdout.write(
      `all ${plan.rows} rows were imported before, so nothing changes. To add them once more, pass --again with a new label\n`,
    )
    if (!options.local) await mentionRollbacks(context, client, batching.id)
  } else {
    const rest = before > 0 ? `; the other ${before} were imported before` : ` with ${plan.items} items`
    context.stdout.write(`${dryRun ? 'would import' : 'imported'} ${added} rows${rest}\n`)
    if (!dryRun)
      context.stderr.write(`to reverse it: silo-mesh rollback --import ${batching.id.slice(0, 12)}\n`)
  }
  if (!dryRun && added > 0) await pack(context, client)
}

/** The rows are durable by now, so a failure here is no failure of the import. */
async function pack({ environment, stderr }: CommandContext, client: ControlClient<Routes>): Promise<void> {
  const notice = environment.scheduler.after(HINT_MS, () =>
    stderr.write('packing the storages, so that the next start is quick\n'),
  )
  const answer = await client.call('pack', {}, PACK_MS).catch(() => ({ finished: false }))
  notice.cancel()
  if (!answer.finished)
    stderr.write(
      "note: the rows are safe, but not packed yet, so the next start may be slow. See the server's log\n",
    )
}

/** @throws UsageError */
async function readText(
  context: CommandContext,
  path: string,
  encoding: string | undefined,
): Promise<string> {
  const bytes = await readBytes(context, path)
  if (/^(504b0304|d0cf11e0|1f8b)/.test(Buffer.from(bytes.subarray(0, 4)).toString('hex')))
    throw new UsageError(`${path} is a workbook or an archive: save or unpack it as CSV`)
  const text = decodeAs(bytes, encoding)
  if (text === undefined && encoding !== undefined)
    throw new UsageError(`${path} cannot be read with --encoding ${encoding}`)
  // UTF-16 with an accent is no valid UTF-8 either, and the advice below would garble it.
  if (text === undefined ? bytes.subarray(0, 2).includes(0) : text.slice(0, 2).includes('\0'))
    throw new UsageError(
      `${path} has zero bytes, as UTF-16 without a byte order mark does. Save the file as "CSV UTF-8", or pass --encoding utf-16le or utf-16be`,
    )
  // Any bytes are valid in each of these encodings, so a guess would garble names in silence.
  if (text === undefined)
    throw new UsageError(
      `${path}: line ${invalidLineIn(bytes)} is not UTF-8. Save the file as "CSV UTF-8", or name the encoding in which it was saved, such as --encoding windows-1252 for Western European languages, windows-1250 for Central European ones, windows-1251 for Cyrillic, or utf-16le`,
    )
  return text
}

/** @throws UsageError */
function decodeAs(bytes: Uint8Array, encoding: string | undefined): string | undefined {
  try {
    return decodeText(bytes, encoding)
  } catch (cause) {
    if (!(cause instanceof RangeError)) throw cause
    throw new UsageError(`--encoding ${encoding} is unknown. Give a name such as windows-1252 or shift_jis`, {
      cause,
    })
  }
}

/** Reads a file, a pipe, or standard input for `-`. @throws UsageError */
async function readBytes({ stdin }: CommandContext, path: string): Promise<Uint8Array> {
  const chunks: Uint8Array[] = []
  let size = 0
  try {
    for await (const chunk of path === '-' ? stdin : chunksOfFile(path)) {
      chunks.push(typeof chunk === 'string' ? Buffer.from(chunk) : chunk)
      size += chunks.at(-1)!.length
      if (size > MAX_IMPORT_BYTES)
        throw new UsageError(
          `${path} has more than the ${MAX_IMPORT_BYTES} bytes of one import: split the file`,
        )
    }
  } catch (error) {
    throw error instanceof FileNotFoundError ? new UsageError(`there is no file ${path}`) : error
  }
  return Buffer.concat(chunks)
}

async function hintAtUpperCase(
  { stderr }: CommandContext,
  client: ControlClient<Routes>,
  { upperCaseId }: ImportPlan,
): Promise<void> {
  if (upperCaseId === undefined || (await client.call('upper_case', {})).merged) return
  stderr.write(
    `note: ids in upper case, such as ${plain(upperCaseId)}, are other items than those in lower case. If they are ` +
      "Bukkit's names for the same items, run `silo-mesh storage merge-upper-case`, before or after the import\n",
  )
}

async function mentionRollbacks(
  { stderr }: CommandContext,
  client: ControlClient<Routes>,
  id: string,
): Promise<void> {
  try {
    for await (const rollback of client.stream('rollbacks', { timeout_ms: HINT_MS }))
      if (!rollback.is_undone && rollback.selection.by === `import:${id.slice(0, 12)}`)
        stderr.write(
          `note: that import was rolled back. To bring its items back: silo-mesh rollback --undo ${rollback.id}\n`,
        )
  } catch (error) {
    // The import has succeeded, even on a server that cannot list the rollbacks.
    if (!(error instanceof ReportedError)) throw error
  }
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

/**
 * Leaves out the batches that an earlier run has applied, on whichever server. An import that version 0.2 has begun
 * continues in the order of the file.
 */
async function batchesDue(
  client: ControlClient<Routes>,
  { inFileOrder, sorted }: ImportPlan,
  { local, timeoutMs }: ImportOptions,
): Promise<{ batching: Batching; due: Batch[] }> {
  const progressOf = async (batching: Batching) => {
    const due: Batch[] = []
    let hasBegun = false
    for (const [name, list] of batching.batches) {
      const world = name || undefined
      const asked = { id: batching.id, world, batches: list.length, local, timeout_ms: timeoutMs }
      const { applied } = await client.call('import_progress', asked, timeoutMs).catch(explainAbsence)
      const done = new Set(applied)
      hasBegun ||= done.size > 0
      for (const [batch, rows] of list.entries()) if (!done.has(batch)) due.push({ world, batch, rows })
    }
    return { batching, due, hasBegun }
  }
  const former = await progressOf(inFileOrder)
  return former.hasBegun || inFileOrder.id === sorted.id ? former : progressOf(sorted)
}

type DoubledRow = { storage: string; item: string; quantity: string; world: string | null }

/** The surplus of the batches that several servers have applied. Their records are too small to hold the rows. */
async function doubledRows(client: ControlClient<Routes>, { batches, id }: Batching): Promise<DoubledRow[]> {
  const doubled: DoubledRow[] = []
  for await (const { attempts, operation_id: operationId, world } of client.stream('duplicates', {})) {
    const [importId, batch] = operationId.split('/')
    const rows = importId === id ? batches.get(world ?? '')?.[Number(batch)] : undefined
    for (const [storage, item, amount] of rows ?? [])
      doubled.push({ storage, item, quantity: String(BigInt(amount) * BigInt(attempts.length - 1)), world })
  }
  return doubled
}

function reportRounded({ stderr }: CommandContext, { rounded }: ImportPlan): void {
  for (const { item, largest, net, rows } of rounded.slice(0, LINES_SHOWN))
    stderr.write(
      `rounded ${rows} of the rows of ${plain(item)}, each by at most ${largest}, which changes their total by ${net}\n`,
    )
  if (rounded.length > LINES_SHOWN) stderr.write('and those of more items, of which --json lists all\n')
}

function reportDoubled(
  { stderr }: CommandContext,
  doubled: readonly DoubledRow[],
  display: ItemDisplay,
): void {
  if (doubled.length === 0) return
  stderr.write(
    `warning: several servers have imported ${doubled.length} of these rows. Withdraw the surplus:\n`,
  )
  for (const { item, quantity, storage, world } of doubled.slice(0, LINES_SHOWN))
    stderr.write(
      `  ${plain(`${display.amount(item, quantity)} ${item} in ${storage}${world === null ? '' : ` (${world})`}`)}\n`,
    )
  if (doubled.length > LINES_SHOWN) stderr.write('  and more, of which --json lists all\n')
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
  id: string,
  due: readonly Batch[],
  lost: AbortSignal | undefined,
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
        lost?.throwIfAborted()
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
