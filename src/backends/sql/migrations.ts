import type { ColumnDataType, Kysely, RawBuilder } from 'kysely'
import { BackendSchemaError } from '../../base/model/errors.js'
import type { SqlEngine } from './sql-engine.js'
import { type SqlTables, TABLE_NAMES } from './sql-tables.js'

/** Types that each database names in its own way. */
export interface ColumnTypes {
  /** First part of the names of tables and keys. */
  readonly prefix: string
  /** Text that is compared byte by byte. */
  readonly name: ColumnDataType | RawBuilder<unknown>
  /** At least `MAX_PIECE_BYTES`. */
  readonly bytes: ColumnDataType | RawBuilder<unknown>
  /** A number that the database gives to each row, ascending, and the key of its table. */
  readonly id: RawBuilder<unknown>
  /** After the columns of a table. */
  readonly table: RawBuilder<unknown>
  /** A modifier before the word `table`, for a table whose content may be lost in a crash. */
  readonly transient: RawBuilder<unknown>
}

type Migration = (db: Kysely<SqlTables>, columns: ColumnTypes) => Promise<void>

/**
 * Migration n leads from version n − 1 to n. What was released never changes. Some databases commit each table at once, so a
 * migration must be able to go on where an earlier attempt has ended.
 */
const MIGRATIONS: readonly Migration[] = [createTables]

const PROGRAM = 'silo-mesh'

/** Creates the tables, or brings them up to date. Servers that do so at the same time are safe. @throws BackendSchemaError */
export async function migrate(
  engine: SqlEngine,
  migrations: readonly Migration[] = MIGRATIONS,
): Promise<void> {
  // Without the lock, tables that another server is just making would look like those of a stranger.
  const hasVersion = await engine.hasTable(engine.db, 'version')
  if (hasVersion && (await versionOf(engine, engine.db, migrations.length)) === migrations.length) return
  await engine.exclusively(async (db) => {
    const { name, table } = engine.columns
    let version = await versionOf(engine, db, migrations.length)
    if (version === undefined) {
      await db.schema
        .createTable('version')
        .ifNotExists()
        .addColumn('program', name, (column) => column.notNull().primaryKey())
        .addColumn('version', 'integer', (column) => column.notNull())
        .modifyEnd(table)
        .execute()
      await db.insertInto('version').values({ program: PROGRAM, version: 0 }).execute()
      version = 0
    }
    for (; version < migrations.length; version++) {
      await migrations[version]!(db, engine.columns)
      await db
        .updateTable('version')
        .set({ version: version + 1 })
        .execute()
    }
  })
}

/** Returns undefined if neither this program's tables nor foreign tables with the same names exist. */
async function versionOf(
  engine: SqlEngine,
  db: Kysely<SqlTables>,
  newest: number,
): Promise<number | undefined> {
  if (!(await engine.hasTable(db, 'version'))) {
    for (const name of TABLE_NAMES) {
      if (await engine.hasTable(db, name))
        throw new BackendSchemaError(
          `the database has a table ${name} of another program under our prefix: choose a different \`prefix\``,
        )
    }
    return undefined
  }
  const [row, ...others] = await db
    .selectFrom('version')
    .select(['program', 'version'])
    .execute()
    .catch((error: unknown) => {
      throw engine.explain(error)
    })
  // A server stopped between creating the version table and inserting its row.
  if (row === undefined) return undefined
  if (row.program !== PROGRAM || !Number.isSafeInteger(row.version) || others.length > 0)
    throw new BackendSchemaError(
      'the table of versions belongs to another program: give a `prefix` that nobody else uses',
    )
  if (row.version > newest)
    throw new BackendSchemaError(
      `the tables have version ${row.version}, and this silo-mesh knows ${newest}: install a newer one on this server`,
    )
  return row.version
}

async function createTables(db: Kysely<SqlTables>, types: ColumnTypes): Promise<void> {
  const { bytes, id, name, transient, prefix, table } = types
  await db.schema
    .createTable('positions')
    .ifNotExists()
    .addColumn('cluster', name, (column) => column.notNull())
    .addColumn('area', name, (column) => column.notNull())
    .addColumn('replica', name, (column) => column.notNull())
    .addColumn('ends', 'bigint', (column) => column.notNull())
    .addColumn('pieces', 'integer', (column) => column.notNull())
    .addPrimaryKeyConstraint(`${prefix}_positions_key`, ['cluster', 'area', 'replica'])
    .modifyEnd(table)
    .execute()
  await db.schema
    .createTable('pieces')
    .ifNotExists()
    .addColumn('cluster', name, (column) => column.notNull())
    .addColumn('area', name, (column) => column.notNull())
    .addColumn('replica', name, (column) => column.notNull())
    .addColumn('ends', 'bigint', (column) => column.notNull())
    .addColumn('begins', 'bigint', (column) => column.notNull())
    .addColumn('size', 'integer', (column) => column.notNull())
    .addColumn('bytes', bytes, (column) => column.notNull())
    .addPrimaryKeyConstraint(`${prefix}_pieces_key`, ['cluster', 'area', 'replica', 'ends'])
    .modifyEnd(table)
    .execute()
  await db.schema
    .createTable('logs')
    .ifNotExists()
    .addColumn('cluster', name, (column) => column.notNull().primaryKey())
    .addColumn('begins', 'bigint', (column) => column.notNull())
    .addColumn('ends', 'bigint', (column) => column.notNull())
    .modifyEnd(table)
    .execute()
  await db.schema
    .createTable('commands')
    .ifNotExists()
    .addColumn('cluster', name, (column) => column.notNull())
    .addColumn('number', 'bigint', (column) => column.notNull())
    .addColumn('size', 'integer', (column) => column.notNull())
    .addColumn('bytes', bytes, (column) => column.notNull())
    .addPrimaryKeyConstraint(`${prefix}_commands_key`, ['cluster', 'number'])
    .modifyEnd(table)
    .execute()
  await db.schema
    .createTable('messages')
    .ifNotExists()
    .modifyFront(transient)
    .addColumn('id', id, (column) => column.notNull().primaryKey())
    .addColumn('cluster', name, (column) => column.notNull())
    .addColumn('receiver', name, (column) => column.notNull())
    .addColumn('sent_ms', 'bigint', (column) => column.notNull())
    .addColumn('size', 'integer', (column) => column.notNull())
    .addColumn('bytes', bytes, (column) => column.notNull())
    .addUniqueConstraint(`${prefix}_messages_order`, ['cluster', 'receiver', 'id'])
    .modifyEnd(table)
    .execute()
}
