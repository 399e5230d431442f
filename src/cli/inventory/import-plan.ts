import type { Given } from '../../admin/routes.js'
import { InvalidArgumentError, SiloMeshError } from '../../base/model/errors.js'
import { endOfItemId } from '../../base/model/items/item-id.js'
import { prepareItem } from '../../base/model/items/item-key.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { contentHash } from '../../base/util/content-hash.js'
import { MAX_IMPORTED_AT_ONCE } from '../../node/imports.js'
import { type DecimalMark, readQuantity } from './quantity-text.js'
import { openRows, type RawRow } from './read-rows.js'

/** A batch ends before this many characters, so that its request fits whatever needs escaping. It is part of the record. */
const BATCH_CHARACTERS = 128 * 1024
/** Checked items are remembered up to this number, since most files repeat a few thousand. */
const REMEMBERED_ITEMS = 50_000

export type Row = [storage: string, item: string, amount: string]

export interface PlanOptions {
  readonly decimalMark?: DecimalMark
  readonly decimals?: boolean
  /** Makes this a new import of rows that were imported before. */
  readonly again?: string
}

/** A checked file, cut into the batches that are applied atomically. */
export interface ImportPlan {
  /** A hash of the rows. Saving the file with another encoding, delimiter or column order does not change it. */
  readonly id: string
  /** By world, with '' for the shared storages. */
  readonly batches: ReadonlyMap<string, readonly Row[][]>
  readonly rows: number
  readonly items: bigint
  readonly problems: readonly { readonly line: number; readonly problem: string }[]
  readonly ignoredColumns: readonly string[]
}

/** Checks every row as the server would. The same rows always give the same batches. @throws UsageError */
export function planImport(
  text: string,
  server: Given<'inventory_rules'>,
  options: PlanOptions,
  onLine: (line: number) => void = () => undefined,
): ImportPlan {
  const source = openRows(text)
  const check = rowChecker(server, options, source.delimiter)
  const batches = new Map<string, Row[][]>()
  const characters = new Map<string, number>()
  const problems: { line: number; problem: string }[] = []
  let rows = 0
  let items = 0n
  const add = (world: string, row: Row) => {
    const list = batches.get(world) ?? []
    batches.set(world, list)
    const size = row[0].length + row[1].length
    const filled = (characters.get(world) ?? 0) + size
    const last = list.at(-1)
    const fits = last !== undefined && last.length < MAX_IMPORTED_AT_ONCE && filled <= BATCH_CHARACTERS
    if (fits) last.push(row)
    else list.push([row])
    characters.set(world, fits ? filled : size)
    rows += 1
    items += BigInt(row[2])
  }
  source.read({
    problem: (line, problem) => problems.push({ line, problem }),
    row: (line, raw) => {
      if (line % 4096 === 0) onLine(line)
      try {
        const { world, row } = check(raw)
        if (row[2] !== '0') add(world, row)
      } catch (error) {
        if (!(error instanceof SiloMeshError)) throw error
        problems.push({ line, problem: error.message })
      }
    },
  })
  const hashes = [...batches].map(([world, list]) => [
    world,
    list.map((batch) => contentHash(JSON.stringify(batch))),
  ])
  const id = contentHash(JSON.stringify([options.again ?? '', hashes]))
  return { id, batches, rows, items, problems, ignoredColumns: [...source.ignored] }
}

function rowChecker(server: Given<'inventory_rules'>, options: PlanOptions, delimiter: string | undefined) {
  const scales = new Map(server.item_scales)
  const hosted = new Set(server.worlds)
  const rules = {
    mark: options.decimalMark,
    doubtsComma: delimiter === ';',
    decimals: options.decimals ?? false,
  }
  const checked = new Map<string, { readonly text: string; readonly scale: number | undefined }>()
  const checkItem = (text: string) => {
    if (text === '') throw new InvalidArgumentError('the item is empty')
    // The canonical text makes the import's id independent of the spelling, and spares the server from parsing plain ids.
    const { key, text: canonical } = prepareItem(text, server.item_namespace)
    const item = { text: canonical, scale: scales.get(key.slice(0, endOfItemId(key))) }
    if (checked.size < REMEMBERED_ITEMS) checked.set(text, item)
    return item
  }
  return (raw: RawRow): { world: string; row: Row } => {
    const storage = checkStorageId(raw.storage)
    const world = raw.world === '' ? '' : checkWorldId(raw.world)
    if (world !== '' && !hosted.has(world))
      throw new InvalidArgumentError(
        `this server does not host the world ${JSON.stringify(world)}: see \`silo-mesh world add\``,
      )
    const { scale, text } = checked.get(raw.item) ?? checkItem(raw.item)
    return { world, row: [storage, text, readQuantity(raw.quantity, rules, scale)] }
  }
}
