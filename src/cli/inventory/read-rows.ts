import { CsvError, type Options, parse } from 'csv-parse/sync'
import { isSimilar } from '../../base/util/similar.js'
import { UsageError } from '../errors.js'
import { unescaped } from './altered-cells.js'

export const COLUMNS = ['storage', 'item', 'quantity', 'world'] as const
type Column = (typeof COLUMNS)[number]

/** One row as the file spells it. The world is empty for a shared storage. */
export type RawRow = Readonly<Record<Column, string>> & {
  /** Set for a JSON number with a decimal point, which no option turns into a separator of thousands. */
  readonly hasPoint?: boolean
}

export interface RowSink {
  row(line: number, row: RawRow): void
  problem(line: number, problem: string): void
}

export interface RowSource {
  /** Undefined for JSON lines. */
  readonly delimiter: string | undefined
  /** Columns that the import does not use. They are complete once `read` has returned. */
  readonly ignored: ReadonlySet<string>
  read(sink: RowSink): void
}

interface Header {
  readonly line: number
  /** Where the rows begin in the text. */
  readonly end: number
  readonly delimiter: string
  readonly headings: readonly string[]
}

const DELIMITERS = [',', ';', '\t', '|']
/** How many lines of titles and notes may stand above the header. */
const HEADER_WITHIN = 50
/** A longer line is no header. Each line that may be one is parsed once for every delimiter. */
const MAX_HEADER_LENGTH = 65_536
/** Several times the longest item with all its quotes escaped, which leaves room for columns that are ignored. */
const MAX_LINE_LENGTH = 4_000_000
const LINE = /[^\r\n]*(?:\r\n?|\n|$)/g
const ALIASES: Readonly<Record<string, Column>> = { amount: 'quantity', count: 'quantity', qty: 'quantity' }
const NO_OBJECT =
  'it is not one JSON object: write each on one line, without comments, trailing commas or NaN, as jq -c does'
/** The rules and the row count that psql and `mysql --table` print around a table. */
const TABLE_DECORATION = /^(?:[-+]+|\(\d+ rows?\))$/
const SPLIT_NUMBER = /^[1-9]\d{0,2},\d{3}(?:\.\d+)?$/
/** Quotes inside an unquoted field are part of an item's data. */
const CSV: Options = {
  relax_quotes: true,
  relax_column_count: true,
  trim: true,
  record_delimiter: ['\r\n', '\n', '\r'],
}

/** Recognises the format by the content. @throws UsageError if the file has no usable header, or a line that is too long */
export function openRows(text: string, isEscaped: boolean): RowSource {
  if (!/\S/.test(text)) throw new UsageError('the file is empty: check the command that wrote it')
  if (/^\s*\[\s*[{\]]/.test(text))
    throw new UsageError(
      "this is a JSON array, and one object on each line is expected: convert it with jq -c '.[]'",
    )
  requireShortLines(text)
  const header = /^\s*\{/.test(text) ? undefined : findHeader(text)
  if (header) return csv(text, header)
  // This includes JSON lines below a comment or a heading, which is then named as a bad line.
  if (/^[^\S\r\n]*\{/m.test(text)) return jsonLines(text, isEscaped)
  throw new UsageError(
    `there is no header within the first ${HEADER_WITHIN} lines: one line must name the columns storage, item and quantity, and optionally world`,
  )
}

/** @throws UsageError */
function requireShortLines(text: string): void {
  let line = 0
  for (const { 0: content } of text.matchAll(LINE)) {
    line += 1
    if (content.length > MAX_LINE_LENGTH)
      throw new UsageError(
        `line ${line}: it has ${content.length} characters, and at most ${MAX_LINE_LENGTH} are read. Check that this is the right file, and that each row has a line of its own`,
      )
  }
}

function columnOf(heading: string): Column | undefined {
  const name = heading
    .trim()
    .toLowerCase()
    .replace(/[\s_-]?id$/, '')
  return (
    COLUMNS.find((column) => column === name) ?? (Object.hasOwn(ALIASES, name) ? ALIASES[name] : undefined)
  )
}

/** Returns what is wrong with the names of a row's columns, if anything. */
function objectTo(headings: readonly string[]): string | undefined {
  const columns = headings.map(columnOf)
  const twice = columns.find((column, index) => column && columns.indexOf(column) !== index)
  if (twice) return `two columns give the ${twice}: remove one`
  const missing = COLUMNS.find((column) => column !== 'world' && !columns.includes(column))
  if (missing) return `the ${missing} is missing: add a column of that name, or rename the one that has it`
  // Ignoring this column would put every item into the shared storages.
  const misspelt = !columns.includes('world') && headings.find((heading) => isSimilar('world', heading))
  return misspelt ? `the column ${JSON.stringify(misspelt)} is unknown. Did you mean world?` : undefined
}

function csv(text: string, { delimiter, end, headings, line: headerLine }: Header): RowSource {
  const objection = objectTo(headings)
  if (objection) throw new UsageError(`line ${headerLine}: ${objection}`)
  const at = COLUMNS.map((column) => headings.map(columnOf).indexOf(column))
  const ignored = new Set(headings.filter((heading) => heading !== '' && !columnOf(heading)))
  const width = headings.findLastIndex((heading) => heading !== '') + 1
  const tooWide = `it has more columns than the header: put quotes around a value that contains ${JSON.stringify(delimiter)}`
  const maySplit = delimiter === ',' && !at.includes(at[2]! + 1)
  const read = (sink: RowSink) => {
    let line = headerLine + 1
    // The lines on which an empty last cell hides that 1,500 has spilled into an ignored column. They prove nothing in a
    // file that ends every row with a delimiter.
    const split: number[] = []
    let hasNarrowRow = false
    const take = (cells: string[]) => {
      const [storage, item, quantity, world] = at.map((index) => cells[index] ?? '') as [
        string,
        string,
        string,
        string,
      ]
      const isHeader = storage === headings[at[0]!] && quantity === headings[at[2]!]
      const isDecoration = delimiter === '|' && TABLE_DECORATION.test(cells.join('|'))
      const isRow = !isHeader && !isDecoration && cells.some((cell) => cell !== '')
      if (cells.findLastIndex((cell) => cell !== '') >= width) sink.problem(line, tooWide)
      else if (isRow) {
        if (cells.length <= headings.length) hasNarrowRow = true
        else if (maySplit && SPLIT_NUMBER.test(`${quantity},${cells[at[2]! + 1]}`)) split.push(line)
        sink.row(line, { storage, item, quantity, world })
      }
      line += 1
      for (const cell of cells) line += cell.match(/\r\n?|\n/g)?.length ?? 0
      return null
    }
    try {
      parse(text.slice(end), { ...CSV, delimiter, on_record: take })
    } catch (error) {
      if (!(error instanceof CsvError)) throw error
      sink.problem(line, 'a quoted value is not closed properly, so the rest of the file cannot be read')
    }
    if (hasNarrowRow) for (const each of split) sink.problem(each, tooWide)
  }
  return { delimiter, ignored, read }
}

/** Finds the first line that names at least two columns, with whichever delimiter. */
function findHeader(text: string): Header | undefined {
  let line = 0
  for (const { 0: content, index } of text.matchAll(LINE)) {
    if (++line > HEADER_WITHIN) break
    if (content.length > MAX_HEADER_LENGTH) continue
    for (const delimiter of DELIMITERS) {
      const headings = cellsOf(content, delimiter)
      if (headings.filter(columnOf).length >= 2)
        return { line, end: index + content.length, delimiter, headings }
    }
  }
  return undefined
}

function cellsOf(line: string, delimiter: string): string[] {
  try {
    return parse(line, { ...CSV, delimiter })[0] ?? []
  } catch {
    return []
  }
}

function jsonLines(text: string, isEscaped: boolean): RowSource {
  const ignored = new Set<string>()
  const read = (sink: RowSink) => {
    // Rows nearly always have the same keys, so the keys are judged only when they change.
    let known = { keys: '', objection: objectTo([]), names: [] as (string | undefined)[] }
    for (const [index, content] of text.split(/\r\n?|\n/).entries()) {
      if (content.trim() === '') continue
      const json = isEscaped ? unescaped(content) : content
      const object = objectIn(json)
      const keys = Object.keys(object ?? {})
      if (keys.join() !== known.keys) {
        const names = COLUMNS.map((column) => keys.find((key) => columnOf(key) === column))
        known = { keys: keys.join(), objection: objectTo(keys), names }
        for (const key of keys) if (!columnOf(key)) ignored.add(key)
      }
      const values = known.names.map((name) => (name === undefined ? '' : (object?.[name] ?? '')))
      const problem = object ? (known.objection ?? objectToValues(values)) : NO_OBJECT
      const [storage, item, quantity, world] = values.map(String) as [string, string, string, string]
      const decimal = !problem && typeof values[2] === 'number' && decimalText(json, known.names[2]!)
      if (problem) sink.problem(index + 1, problem)
      else if (decimal) sink.row(index + 1, { storage, item, quantity: decimal, world, hasPoint: true })
      else sink.row(index + 1, { storage, item, quantity, world })
    }
  }
  return { delimiter: undefined, ignored, read }
}

function objectIn(line: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value = JSON.parse(line)
    return typeof value === 'object' && value !== null && !Array.isArray(value) ? value : undefined
  } catch {
    return undefined
  }
}

/** The text of a number in an object, if it has decimals. Parsing drops them from 12.00, which may be an amount of money. */
function decimalText(json: string, name: string): string | undefined {
  if (!/\d\.\d/.test(json)) return undefined
  const quoted = json.replace(/"(?:[^"\\]|\\.)*"|-?\d[\d.eE+-]*/g, (token) =>
    /^\d+\.\d+$/.test(token) ? `"${token}"` : token,
  )
  const value = objectIn(quoted)?.[name]
  return typeof value === 'string' ? value : undefined
}

function objectToValues(values: readonly unknown[]): string | undefined {
  const wrong = values.findIndex((value) => typeof value !== 'string' && !Number.isSafeInteger(value))
  if (wrong < 0) return undefined
  return typeof values[wrong] === 'number'
    ? `the ${COLUMNS[wrong]} is a fraction or too large for a JSON number: write it in quotes`
    : `the ${COLUMNS[wrong]} must be a string`
}
