import pg, { type Client } from 'pg'
import { PostgresBackend } from '../../../src/postgres.js'
import type { BackendUnderTest } from '../../../src/testing.js'

export const SHARED_URL = process.env.SILO_TEST_POSTGRES ?? 'postgres://postgres@127.0.0.1:5432/postgres'

/** Why tests that need a PostgreSQL cannot run here; false when they can. */
export const withoutPostgres = (await answers(SHARED_URL))
  ? false
  : `service missing: no PostgreSQL at ${SHARED_URL}`

let count = 0

/** A schema of the test's own. */
export async function postgresUnderTest(
  url = SHARED_URL,
): Promise<BackendUnderTest & { connect(): Promise<Client> }> {
  const schema = `silo_test_${process.pid}_${count++}`
  await run(url, `create schema ${schema}`)
  const options = `-c search_path=${schema}`
  const open = () => new PostgresBackend({ url, options: { options } })
  // A node that stops waits for two seconds. On a busy machine tables may take longer.
  const session = await open().connect({ clusterId: 'test', serverId: 'first', onNews: () => undefined })
  await session.close()
  return {
    open,
    /** For statements of the test's own. */
    async connect() {
      const client = new pg.Client({ connectionString: url, options })
      await client.connect()
      return client
    },
    close: () => run(url, `drop schema ${schema} cascade`),
  }
}

async function run(url: string, statement: string): Promise<void> {
  const client = new pg.Client(url)
  await client.connect()
  try {
    await client.query(statement)
  } finally {
    await client.end()
  }
}

async function answers(url: string): Promise<boolean> {
  const client = new pg.Client(url)
  client.on('error', () => undefined)
  try {
    await client.connect()
    await client.end()
    return true
  } catch {
    return false
  }
}
