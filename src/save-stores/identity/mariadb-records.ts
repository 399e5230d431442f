import type { Borrower } from '../borrower.js'
import type { Execute, RunCall } from '../mariadb-pool.js'
import { identityTableOf, quoteTableName } from '../table-name.js'
import { ROW_OF_RECORD } from './place.js'
import type { FoundRecord, RecordName, StoreRecords } from './store-records.js'

const NO_SUCH_TABLE = 1146
/** A user whose grants name single tables or columns gets these for any other, whether or not it exists. */
export const DENIED: ReadonlySet<unknown> = new Set([1142, 1143])

interface Reading {
  readonly text?: string
  readonly lacks?: 'table' | 'row'
}

/** Keeps the records of a table of saves in a table beside it. */
export class MariadbRecords implements StoreRecords {
  /** Undefined if the name of the saves leaves no room for the suffix. */
  readonly name: string | undefined
  private place: string | undefined

  constructor(
    private readonly borrower: Borrower<RunCall>,
    private readonly table: string,
  ) {
    const name = identityTableOf(table)
    this.name = name && quoteTableName('mariadbSaves', name, '`')
  }

  read(record: RecordName, initial: string | undefined, signal: AbortSignal): Promise<FoundRecord> {
    return this.borrower.run(signal, (runCall) =>
      runCall(async (execute) => {
        this.place ??= await this.describe(execute)
        const text = this.name && (await readOrCreate(execute, this.name, ROW_OF_RECORD[record], initial))
        return { place: this.place, text }
      }),
    )
  }

  private async describe(execute: Execute): Promise<string> {
    const [qualifier, table] = this.table.split('.')
    if (table !== undefined) return `the table ${table} of the database ${qualifier}`
    const [[database]] = await execute<[[unknown]]>('SELECT DATABASE()')
    return `the table ${this.table} of the database ${database}`
  }
}

async function readOrCreate(
  execute: Execute,
  name: string,
  id: number,
  initial: string | undefined,
): Promise<string | undefined> {
  const { lacks, text } = await readRow(execute, name, id)
  if (!lacks || initial === undefined) return text
  const create = `CREATE TABLE IF NOT EXISTS ${name} (id smallint PRIMARY KEY, identity varchar(64) NOT NULL) ENGINE = InnoDB`
  try {
    if (lacks === 'table') await execute(create)
    await execute(`INSERT INTO ${name} VALUES (${id}, ?)`, [initial])
  } catch {
    // Another server may be first, and the user may lack the privilege. The next read shows the outcome.
  }
  return (await readRow(execute, name, id)).text
}

async function readRow(execute: Execute, name: string, id: number): Promise<Reading> {
  try {
    const [row] = await execute<[unknown][]>(`SELECT identity FROM ${name} WHERE id = ${id}`)
    return row ? { text: String(row[0]) } : { lacks: 'row' }
  } catch (error) {
    const { errno } = error as { errno?: number }
    if (errno === NO_SUCH_TABLE) return { lacks: 'table' }
    if (DENIED.has(errno)) return {}
    throw error
  }
}
