import { createConnection } from 'mysql2/promise'
import pg from 'pg'
import type { BenchmarkContext } from './benchmark.js'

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

export interface Counter {
  statements: number
}

/** Creates a database that lasts as long as the benchmark. Resolves to its URL, or to undefined if no server answers. */
export async function ownDatabase(
  { address, run }: Database,
  { workplace }: BenchmarkContext,
): Promise<string | undefined> {
  const own = `silo_bench_${process.pid}`
  try {
    await run(address, `create database ${own}`)
  } catch {
    return undefined
  }
  workplace.onClose(async () => void (await run(address, `drop database ${own}`)))
  return new URL(`/${own}`, address).href
}

/** Counts at the driver, so that pings and commits count too. */
export function countCalls(connection: object, methods: readonly string[], counter: Counter): void {
  for (const method of methods) {
    const original = Reflect.get(connection, method)
    Reflect.set(connection, method, (...parameters: unknown[]) => {
      counter.statements += 1
      return original.apply(connection, parameters)
    })
  }
}

/** The settings that decide what a commit costs. */
export async function settingsOf(pool: pg.Pool): Promise<string> {
  const shown = ['server_version', 'fsync', 'synchronous_commit', 'default_transaction_isolation']
  const { rows } = await pool.query('select name, setting from pg_settings where name = any($1)', [shown])
  return rows.map(({ name, setting }) => `${name} ${setting}`).join(', ')
}
