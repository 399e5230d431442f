import { dirname } from 'node:path'
import { stringify } from 'csv-stringify/sync'
import { ControlClient } from '../../admin/client.js'
import { type Given, type Routes, routes } from '../../admin/routes.js'
import { NotFoundError } from '../../base/model/errors.js'
import type { Disk } from '../../base/ports/environment.js'
import { removeIfThere } from '../../base/util/text-file.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import type { CommandContext } from '../../terminal/context.js'
import { plain } from '../../terminal/visible.js'
import type { CommonOptions } from '../commands/common.js'
import { adviceOnStorage } from '../unknown-storage.js'
import { noteWorldsElsewhere } from '../worlds-elsewhere.js'
import { COLUMNS } from './read-rows.js'
import { protectName, protectQuantity } from './spreadsheet-text.js'

export interface ExportOptions extends CommonOptions {
  readonly world?: string
  readonly format?: 'csv' | 'jsonl'
  readonly output?: string
}

/** Excel takes a CSV file without this mark for a legacy encoding. */
const BYTE_ORDER_MARK = '\ufeff'

export async function exportStorages(
  context: CommandContext,
  storages: readonly string[],
  options: ExportOptions,
): Promise<void> {
  const { environment, stderr, stdout } = context
  const { output, world } = options
  const client = new ControlClient(routes, await findDataDir(options.dataDir, context))
  const isCsv = options.format
    ? options.format === 'csv'
    : !options.json && !/\.(jsonl?|ndjson)$/i.test(output ?? '')
  let rows = 0
  let inTransit = 0n
  async function* texts(): AsyncGenerator<string> {
    if (isCsv) yield (output === undefined && stdout.isTTY ? '' : BYTE_ORDER_MARK) + csvLines([[...COLUMNS]])
    for await (const line of linesOf(context, client, storages, options)) {
      rows += line.rows.length
      if (line.in_transit) for (const [, , quantity] of line.rows) inTransit += BigInt(quantity)
      yield isCsv ? csvOf(line) : jsonLinesOf(line)
    }
  }
  if (output !== undefined) await writeAtomically(environment.disk, output, texts())
  // A pipe gets the exact names. A terminal gets them escaped, like all other output.
  else for await (const text of texts()) (stdout.verbatim ?? stdout).write(text)
  stderr.write(`exported ${rows} rows${output === undefined ? '' : ` to ${output}`}\n`)
  stderr.write(
    'not included: capacities and other storage definitions, anchors, transfers and renames. A backup has them\n',
  )
  if (inTransit > 0n)
    stderr.write(`${inTransit} items in transit are listed with the storages that they are heading for\n`)
  if (world === undefined) await noteWorldsElsewhere(context, options)
}

/** @throws NotFoundError for a storage that was named and does not exist */
async function* linesOf(
  context: CommandContext,
  client: ControlClient<Routes>,
  storages: readonly string[],
  options: ExportOptions,
): AsyncGenerator<Given<'inventory'>> {
  const { world } = options
  if (storages.length === 0) yield* client.stream('inventory', { world })
  for (const storage of new Set(storages)) {
    let isEmpty = true
    for await (const line of client.stream('inventory', { storage, world })) {
      isEmpty = false
      yield line
    }
    const advice = isEmpty && (await adviceOnStorage(context, options, storage, world))
    if (advice) throw new NotFoundError(`${plain(storage)} cannot be exported. ${advice}`)
  }
}

function csvOf({ rows, world }: Given<'inventory'>): string {
  const place = protectName(world ?? '')
  return csvLines(
    rows.map(([storage, item, quantity]) => [
      protectName(storage),
      protectName(item),
      protectQuantity(quantity),
      place,
    ]),
  )
}

/** Semicolons and tabs are quoted too, or a spreadsheet that splits at them could find a formula behind one. */
function csvLines(rows: string[][]): string {
  return stringify(rows, { quoted_match: /^\s|\s$|[;\t]/ })
}

function jsonLinesOf({ rows, world }: Given<'inventory'>): string {
  return rows
    .map(([storage, item, quantity]) => `${JSON.stringify({ storage, item, quantity, world })}\n`)
    .join('')
}

/** A failed export leaves neither half a file nor a damaged earlier one. */
async function writeAtomically(disk: Disk, path: string, texts: AsyncIterable<string>): Promise<void> {
  const temporary = `${path}.tmp`
  await removeIfThere(disk, temporary)
  const file = await disk.openAppend(temporary)
  try {
    for await (const text of texts) await file.append([Buffer.from(text)], { durable: false })
    await file.append([], { durable: true })
  } catch (error) {
    await file.close()
    await removeIfThere(disk, temporary)
    throw error
  }
  await file.close()
  await disk.rename(temporary, path)
  await disk.syncDirectory(dirname(path))
}
