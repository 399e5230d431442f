import { isStoreIdentity } from '../../base/model/store-identity.js'
import { isToken } from '../../base/model/store-token.js'
import { contentHash } from '../../base/util/content-hash.js'
import { IDENTITY_SUFFIX } from '../../save-stores/identity/place.js'
import type { SaveContents } from './save-contents.js'
import { MARK_COLUMN } from './save-dump.js'
import { SqlDumpLines } from './sql-dump-lines.js'

const NAME = '`((?:[^`]|``)+)`'
const CREATE_TABLE = new RegExp(`^CREATE TABLE (?:IF NOT EXISTS )?${NAME} \\(`)
const COLUMN = new RegExp(`^  ${NAME} `)
const INSERT = new RegExp(`^(?:INSERT|REPLACE)[A-Z ]* INTO ${NAME} (?:\\(.*?\`\\) )?VALUES ?`)
const IS_MARK = new RegExp(MARK_COLUMN, 'i')
const ESCAPED: Readonly<Record<string, string>> = { 0: '\0', n: '\n', r: '\r', Z: '\x1a' }

type Row = (string | null)[]

interface Table {
  readonly columns: string[]
  count: number
  /** The sum of the rows' hashes, which does not depend on their order. */
  sum: bigint
  identity?: string
}

/**
 * Counts the saves in a dump of MariaDB or MySQL while it is written. Those servers cannot share a snapshot among
 * connections, so only the dump itself has that moment. The digest is of the values, however a program spells them.
 */
export class SqlDumpContents {
  /** The length of the longest line. No statement is longer, unless it is a batch of small rows. */
  longestLine = 0
  readonly tokens: string[] = []
  private readonly tables = new Map<string, Table>()
  private readonly lines = new SqlDumpLines((line, isInProgram) => {
    if (!isInProgram) this.read(line)
  })
  private creating: Table | undefined
  private inserting: string | undefined

  readonly push = (piece: Buffer): void => this.lines.push(piece)

  has(table: string): boolean {
    return this.tables.has(table)
  }

  get contents(): SaveContents {
    const tables = [...this.tables]
    return {
      saves: tables
        .filter(([, table]) => holdsSaves(table))
        .map(([name, { count, sum }]) => ({ name, count, digest: sum.toString(16) })),
      identities: tables.flatMap(([name, { identity }]) =>
        identity === undefined ? [] : [{ name, identity }],
      ),
    }
  }

  private read(line: string): void {
    this.longestLine = Math.max(this.longestLine, line.length)
    const created = CREATE_TABLE.exec(line)
    if (created) {
      this.creating = { columns: [], count: 0, sum: 0n }
      this.tables.set(nameOf(created), this.creating)
    } else if (this.creating) {
      const column = COLUMN.exec(line)
      if (column) this.creating.columns.push(nameOf(column))
      else this.creating = undefined
    } else {
      const insert = INSERT.exec(line)
      if (insert) this.inserting = nameOf(insert)
      // MariaDB begins a line for each row.
      else if (!line.startsWith('(')) this.inserting = undefined
      if (this.inserting !== undefined) this.insert(this.inserting, line.slice(insert?.[0].length))
    }
  }

  private insert(name: string, text: string): void {
    const table = this.tables.get(name)
    if (!table) return
    if (name.endsWith(IDENTITY_SUFFIX) && table.columns.join() === 'id,identity')
      for (const [id, identity] of rowsOf(text))
        if (id === '1' && isStoreIdentity(identity)) table.identity = identity
        else if (identity && isToken(identity)) this.tokens.push(identity)
    if (!holdsSaves(table)) return
    for (const row of rowsOf(text)) {
      const joined = row.map((value) => (value === null ? '-' : `${value.length}:${value}`)).join('')
      const hash = contentHash(Buffer.from(joined, 'latin1'))
      table.sum = BigInt.asUintN(64, table.sum + BigInt(`0x${hash.slice(0, 16)}`))
      table.count += 1
    }
  }
}

const holdsSaves = ({ columns }: Table): boolean => columns.some((column) => IS_MARK.test(column))

function nameOf(match: RegExpExecArray): string {
  return Buffer.from(match[1]!.replaceAll('``', '`'), 'latin1').toString()
}

/** Reads `(1,'a',NULL),(2,0x62,_binary '')`. A regular expression for a string would overflow its stack on a large save. */
function* rowsOf(text: string): Generator<Row> {
  let row: Row = []
  let start = 0
  let isInString = false
  let isInRow = false
  for (let at = 0; at < text.length; at++) {
    const character = text[at]
    if (character === "'") isInString = !isInString
    else if (isInString) {
      if (character === '\\') at++
    } else if (character === '(') {
      isInRow = true
      row = []
      start = at + 1
    } else if (isInRow && (character === ',' || character === ')')) {
      row.push(bytesOf(text.slice(start, at)))
      start = at + 1
      isInRow = character === ','
      if (!isInRow) yield row
    }
  }
}

function bytesOf(literal: string): string | null {
  if (literal === 'NULL') return null
  if (literal.startsWith('0x')) return Buffer.from(literal.slice(2), 'hex').toString('latin1')
  if (!literal.endsWith("'")) return literal
  return literal
    .slice(literal.indexOf("'") + 1, -1)
    .replace(/\\(.)|''/gs, (_, escaped: string = "'") => ESCAPED[escaped] ?? escaped)
}
