import {
  CompiledQuery,
  type DatabaseConnection,
  type Driver,
  type SqliteDatabase,
  SqliteDialect,
  type SqliteDialectConfig,
  SqliteDriver,
  type SqliteStatement,
} from 'kysely'
import { ConfigError } from '../../../base/model/errors.js'
import { warnIfUntested } from '../../../platform/driver-versions.js'

const READS = /^\s*(select|with|pragma)\b/i

/** Opens a file with Node's own driver, or with `better-sqlite3` where Node has none. @throws ConfigError without both */
export async function openDatabase(path: string): Promise<SqliteDatabase> {
  const own = await import('node:sqlite').catch(() => undefined)
  if (own) return new NodeDatabase(new own.DatabaseSync(path))
  warnIfUntested('better-sqlite3')
  const other = await import('better-sqlite3').catch((error: unknown) => {
    const message =
      'SQLite needs Node.js 22.13 or newer, or the package better-sqlite3: npm install better-sqlite3@12'
    throw new ConfigError(message, { cause: error })
  })
  return new other.default(path)
}

type Own = InstanceType<typeof import('node:sqlite').DatabaseSync>

/** Adapts Node's driver to the interface of `better-sqlite3`. */
class NodeDatabase implements SqliteDatabase {
  constructor(private readonly database: Own) {}

  prepare(sql: string): SqliteStatement {
    const statement = this.database.prepare(sql)
    return {
      reader: READS.test(sql),
      all: (parameters) => statement.all(...parameters),
      run: (parameters) => statement.run(...parameters),
      iterate: (parameters) => statement.all(...parameters).values(),
    }
  }

  close(): void {
    this.database.close()
  }
}

const BEGIN = CompiledQuery.raw('begin immediate')

/**
 * Begins transactions with a write lock, because one that starts by reading cannot write after another has
 * committed.
 */
export class ImmediateSqliteDialect extends SqliteDialect {
  constructor(private readonly config: SqliteDialectConfig) {
    super(config)
  }

  override createDriver(): Driver {
    return new ImmediateSqliteDriver(this.config)
  }
}

class ImmediateSqliteDriver extends SqliteDriver {
  override async beginTransaction(connection: DatabaseConnection): Promise<void> {
    await connection.executeQuery(BEGIN)
  }
}
