import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import { createPool } from 'mysql2/promise'
import { Pool } from 'pg'
import type { Test } from 'tap'
import { SHARED_URL as MARIADB, withoutMaria } from '../backends/sql/mariadb-server.js'
import { SHARED_URL as POSTGRES, withoutPostgres } from '../backends/sql/postgres-server.js'

/** A kind of place in which `startServer` makes its own stores. */
export interface Place {
  readonly name: string
  readonly skip: string | false
  /** Makes an empty place, and returns it as `saves` and `--saves` take it. */
  create(t: Test, directory: string): Promise<string>
}

interface Connection {
  query(statement: string): Promise<unknown>
  end(): Promise<void>
}

let databases = 0

async function createDatabase(t: Test, url: string, server: Connection, dropOptions = ''): Promise<string> {
  const name = `silo_released_game_${process.pid}_${databases++}`
  await server.query(`create database ${name}`)
  t.teardown(() => server.query(`drop database ${name} ${dropOptions}`).finally(() => server.end()))
  return new URL(`/${name}`, url).href
}

export const PLACES: readonly Place[] = [
  { name: 'a folder', skip: false, create: (_, directory) => mkdtemp(join(directory, 'saves-')) },
  {
    name: 'PostgreSQL',
    skip: withoutPostgres,
    create: (t) => createDatabase(t, POSTGRES, new Pool({ connectionString: POSTGRES }), 'with (force)'),
  },
  { name: 'MariaDB', skip: withoutMaria, create: (t) => createDatabase(t, MARIADB, createPool(MARIADB)) },
]
