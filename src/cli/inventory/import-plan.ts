import type { Given } from '../../admin/routes.js'
import { InvalidArgumentError, SiloMeshError } from '../../base/model/errors.js'
import { endOfItemId } from '../../base/model/items/item-id.js'
import { prepareItem } from '../../base/model/items/item-key.js'
import { idOfKey, RenamedIds } from '../../base/model/items/item-names.js'
import { checkStorageId, checkWorldId } from '../../base/model/names.js'
import { contentHash } from '../../base/util/content-hash.js'
import { shellWord } from '../../base/util/shell-word.js'
import { closestName } from '../../base/util/similar.js'
import { MAX_IMPORTED_AT_ONCE } from '../../node/imports.js'
import { CellReader } from './cell-reader.js'
import { type DecimalMark, readQuantity } from './quantity-text.js'
import { COLUMNS, openRows, type RawRow } from './read-rows.js'
import { type RoundedItem, Roundings } from './rounding.js'

/** A batch ends before this many characters, so that its request fits whatever needs escaping. It is part of the record. */
const BATCH_CHARACTERS = 128 * 1024
/** Checked items are remembered up to this number, since most files repeat a few thousand. */
const REMEMBERED_ITEMS = 50_000

export type Row = [storage: string, item: string, amount: string]

export interface PlanOptions {
  readonly decimalMark?: DecimalMark
  readonly decimals?: boolean
  /** Quantities with too many decimals are rounded, and not refused. */
  readonly round?: boolean
  /** The file has the backslash escapes of a database client. */
  readonly escaped?: boolean
  /** Names that look altered by a database client or a spreadsheet are meant as they are. */
  readonly literal?: boolean
  /** Makes this a new import of rows that were imported before. */
  readonly again?: string
}

/** Rows that are cut into the batches which are applied atomically. */
export interface Batching {
  /** A hash of the batches. Saving the file with another encoding, delimiter or column order does not change it. */
  readonly id: string
  /** By world, with '' for the shared storages. */
  readonly batches: ReadonlyMap<string, readonly Row[][]>
}

/** A checked file. */
export interface ImportPlan {
  /** The rows in a canonical order, so that sorting the file does not make it another import. */
  readonly sorted: Batching
  /** The rows as version 0.2 recorded them. */
  readonly inFileOrder: Batching
  readonly rows: number
  readonly items: bigint
  readonly problems: readonly { readonly line: number; readonly problem: string }[]
  readonly rounded: readonly RoundedItem[]
  readonly ignoredColumns: readonly string[]
  /** The first id like Bukkit's `DIAMOND_SWORD`, if the file has any. */
  readonly upperCaseId: string | undefined
}

/** Checks every row as the server would. The same rows always give the same batches. @throws UsageError */
export function planImport(
  text: string,
  server: Given<'inventory_rules'>,
  options: PlanOptions,
  onLine: (line: number) => void = () => undefined,
): ImportPlan {
  const source = openRows(text, options.escaped ?? false)
  const cells = new CellReader(source.delimiter, options, server.worlds)
  const roundings = new Roundings()
  const check = rowChecker(server, options, source.delimiter, roundings)
  const names = new RenamedIds()
  names.replace([], server.item_namespace)
  const byWorld = new Map<string, Row[]>()
  const problems: { line: number; problem: string }[] = []
  let upperCaseId: string | undefined
  let rows = 0
  let items = 0n
  source.read({
    problem: (line, problem) => problems.push({ line, problem }),
    row: (line, raw) => {
      if (line % 4096 === 0) onLine(line)
      try {
        const { world, row } = check(cells.read(line, raw))
        if (row[2] === '0') return
        const list = byWorld.get(world) ?? []
        byWorld.set(world, list)
        list.push(row)
        rows += 1
        items += BigInt(row[2])
        if (upperCaseId === undefined && row[1].includes('"') && names.current(row[1]) !== row[1])
          upperCaseId = idOfKey(row[1])
      } catch (error) {
        if (!(error instanceof SiloMeshError)) throw error
        problems.push({ line, problem: error.message })
      }
    },
  })
  const sorted = [...byWorld]
    .sort(([one], [other]) => compare(one, other))
    .map(([world, list]) => [world, list.toSorted(compareRows)] as const)
  return {
    sorted: batching(sorted, options),
    inFileOrder: batching([...byWorld], options),
    rows,
    items,
    problems: problems.concat(cells.problemsOfFile()).sort((one, other) => one.line - other.line),
    rounded: roundings.list(),
    ignoredColumns: [...source.ignored],
    upperCaseId,
  }
}

function compare(one: string, other: string): number {
  return one < other ? -1 : Number(one > other)
}

function compareRows(one: Row, other: Row): number {
  return compare(one[0], other[0]) || compare(one[1], other[1]) || compare(one[2], other[2])
}

function batching(
  byWorld: readonly (readonly [string, readonly Row[]])[],
  { again = '' }: PlanOptions,
): Batching {
  const batches = new Map(byWorld.map(([world, rows]) => [world, cutIntoBatches(rows)]))
  const hashes = [...batches].map(([world, list]) => [
    world,
    list.map((batch) => contentHash(JSON.stringify(batch))),
  ])
  return { id: contentHash(JSON.stringify([again, hashes])), batches }
}

function cutIntoBatches(rows: readonly Row[]): Row[][] {
  const batches: Row[][] = []
  let characters = 0
  for (const row of rows) {
    const size = row[0].length + row[1].length
    const last = batches.at(-1)
    const fits =
      last !== undefined && last.length < MAX_IMPORTED_AT_ONCE && characters + size <= BATCH_CHARACTERS
    if (fits) last.push(row)
    else batches.push([row])
    characters = fits ? characters + size : size
  }
  return batches
}

function rowChecker(
  server: Given<'inventory_rules'>,
  options: PlanOptions,
  delimiter: string | undefined,
  roundings: Roundings,
) {
  const scales = new Map(server.item_scales)
  const hosted = new Set(server.worlds)
  const rules = {
    mark: options.decimalMark,
    doubtsComma: delimiter === ';',
    decimals: options.decimals ?? false,
  }
  const checked = new Map<string, { readonly text: string; readonly scale: number | undefined }>()
  const checkItem = (text: string) => {
    // The canonical text makes the import's id independent of the spelling, and spares the server from parsing plain ids.
    const { key, text: canonical } = prepareItem(text, server.item_namespace)
    const item = { text: canonical, scale: scales.get(key.slice(0, endOfItemId(key))) }
    if (checked.size < REMEMBERED_ITEMS) checked.set(text, item)
    return item
  }
  return (raw: RawRow): { world: string; row: Row } => {
    const empty = COLUMNS.find((column) => column !== 'world' && raw[column] === '')
    if (empty)
      throw new InvalidArgumentError(
        `the ${empty} is empty: fill it in, or remove the line if it is a total or a note`,
      )
    const storage = checkStorageId(raw.storage)
    const world = raw.world === '' ? '' : checkWorldId(raw.world)
    if (world !== '' && !hosted.has(world)) {
      const meant = closestName(world, server.worlds)
      const remedy = meant ? `write ${JSON.stringify(meant)} if you mean that one, or see` : 'see'
      throw new InvalidArgumentError(
        `this server does not host the world ${JSON.stringify(world)}: ${remedy} \`silo-mesh world add ${shellWord(world)}\``,
      )
    }
    const { scale, text } = checked.get(raw.item) ?? checkItem(raw.item)
    const onRounded = options.round ? (change: bigint) => roundings.add(text, change) : undefined
    const mark = raw.hasPoint ? '.' : rules.mark
    const quantity = readQuantity(raw.quantity, { ...rules, mark, onRounded }, scale)
    return { world, row: [storage, text, quantity] }
  }
}
