import { createConnection } from 'mysql2/promise'
import pg from 'pg'

export interface Database {
  readonly kind: 'postgres' | 'mariadb'
  readonly name: string
  readonly address: string
  run(address: string, statement: string): Promise<unknown>
}

export const DATABASES: readonly Database[] = [
  {
    kind: 'postgres',
    name: 'PostgreSQL',
    address: process.env.SILO_TEST_POSTGRES ?? 'postgres://postgres@127.0.0.1:5432/postgres',
    async run(connectionString, statement) {
      const client = new pg.Client({ connectionString })
      await client.connect()
      return client.query(statement).finally(() => client.end())
    },
  },
  {
    kind: 'mariadb',
    name: 'MariaDB',
    address: process.env.SILO_TEST_MARIADB ?? 'mariadb://root@127.0.0.1:3306',
    async run(address, statement) {
      const client = await createConnection(address)
      return client.query(statement).finally(() => client.end())
    },
  },
]
