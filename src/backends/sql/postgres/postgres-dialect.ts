import {
  CompiledQuery,
  type DatabaseConnection,
  type Driver,
  PostgresDialect,
  type PostgresDialectConfig,
  PostgresDriver,
} from 'kysely'

/** A server that freezes in a transaction blocks others for no longer than this. */
const IDLE_MS = 5_000
const BEGIN = CompiledQuery.raw(
  `start transaction isolation level read committed; set local idle_in_transaction_session_timeout = ${IDLE_MS}`,
)

/** PostgreSQL, with transactions that see everything committed before each statement, and that end when their server is frozen. */
export class LimitedPostgresDialect extends PostgresDialect {
  constructor(private readonly config: PostgresDialectConfig) {
    super(config)
  }

  override createDriver(): Driver {
    return new LimitedPostgresDriver(this.config)
  }
}

class LimitedPostgresDriver extends PostgresDriver {
  override async beginTransaction(connection: DatabaseConnection): Promise<void> {
    await connection.executeQuery(BEGIN)
  }
}
