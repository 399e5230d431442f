import type { Borrower } from '../borrower.js'
import { AS_TEXT, type PostgresSavesPool } from '../postgres-pool.js'
import { identityTableOf, quoteTableName } from '../table-name.js'
import { IDENTITY_SUFFIX, ROW_OF_RECORD } from './place.js'
import type { FoundRecord, RecordName, StoreRecords } from './store-records.js'

type Row = Readonly<Record<string, string | null>>
type Query = (text: string, ...values: unknown[]) => Promise<Row | undefined>

/**
 * Finds the table of the records in the schema of the saves, and what the role may do with it. Asking first keeps failed statements out of
 * the database's log, and out of a transaction that the game has open on a single client.
 */
const CATALOG_QUERY = `SELECT current_database()::text AS database, name, to_regclass(name)::text AS found,
    has_table_privilege(to_regclass(name), 'SELECT') AS may_read, has_table_privilege(to_regclass(name), 'INSERT') AS may_insert,
    has_schema_privilege(relnamespace, 'CREATE') AS may_create
  FROM pg_class, format('%s.%I', relnamespace::regnamespace, relname || '${IDENTITY_SUFFIX}') AS name WHERE oid = to_regclass($1)`

/** Keeps the records of a table of saves in a table beside it. */
export class PostgresRecords implements StoreRecords {
  /** Where an identity was last found, so that the read of a save can fetch it too. The identity itself is never cached. */
  knownTable: string | undefined

  constructor(
    private readonly borrower: Borrower<PostgresSavesPool>,
    private readonly table: string,
  ) {}

  read(record: RecordName, initial: string | undefined, signal: AbortSignal): Promise<FoundRecord> {
    return this.borrower.run(signal, async (client) => {
      const query: Query = async (text, ...values) => {
        const statement = { text, values, types: AS_TEXT }
        return (await client.query(statement)).rows[0] as Row | undefined
      }
      const survey = await this.readCatalog(query)
      if (!survey) return { place: `the table ${this.table}` }
      const text =
        identityTableOf(this.table) &&
        (await this.readOrCreate(query, survey, ROW_OF_RECORD[record], initial))
      // Only a pool remembers the table. On a single client, a statement on a dropped table could abort a transaction
      // of the game.
      if (record === 'identity' && this.borrower.isPool) this.knownTable = text ? survey.name! : undefined
      return { place: this.placeIn(survey.database!), text }
    })
  }

  placeIn(database: string): string {
    return `the table ${this.table} of the database ${database}`
  }

  private readCatalog(query: Query): ReturnType<Query> {
    return query(CATALOG_QUERY, quoteTableName('postgresSaves', this.table, '"'))
  }

  private async readOrCreate(
    query: Query,
    survey: Row,
    id: number,
    initial: string | undefined,
  ): Promise<string | undefined> {
    const { found, name } = survey
    const read = async () =>
      (await query(`SELECT identity::text FROM ${name} WHERE id = ${id}`))?.identity ?? undefined
    if (found && survey.may_read !== 't') return undefined
    const stored = found ? await read() : undefined
    const mayWrite = (found ? survey.may_insert : survey.may_create) === 't'
    if (stored !== undefined || initial === undefined || !mayWrite) return stored
    // Every role may read it, or a role that makes backups would fail on this new table.
    const create = `CREATE TABLE ${name} (id smallint PRIMARY KEY, identity text NOT NULL); GRANT SELECT ON ${name} TO PUBLIC;`
    const insert = `INSERT INTO ${name} VALUES (${id}, '${initial}') ON CONFLICT (id) DO NOTHING;`
    // Another server may be first, and the database may refuse for reasons of its own. The next read of the catalog
    // shows the outcome.
    await query(
      `DO $silo$ BEGIN ${found ? '' : create} ${insert} EXCEPTION WHEN OTHERS THEN NULL; END $silo$`,
    ).catch(() => undefined)
    return (await this.readCatalog(query))?.may_read === 't' ? read() : undefined
  }
}
