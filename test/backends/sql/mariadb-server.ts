import { createConnection } from 'mysql2/promise'
import { MariaBackend } from '../../../src/mariadb.js'
import type { BackendUnderTest } from '../../../src/testing.js'

export const SHARED_URL = process.env.SILO_TEST_MARIADB ?? 'mariadb://root@127.0.0.1:3306'

/** Why tests that need a MariaDB cannot run here; false when they can. */
export const withoutMaria = (await run('select 1').then(
  () => true,
  () => false,
))
  ? false
  : 'service missing: no MariaDB at SILO_TEST_MARIADB or 127.0.0.1:3306'

let count = 0

/** A database of the test's own. */
export async function mariaUnderTest(): Promise<BackendUnderTest & { readonly url: string }> {
  const name = `silo_test_${process.pid}_${count++}`
  await run(`create database ${name}`)
  const url = new URL(SHARED_URL)
  url.pathname = name
  const open = () => new MariaBackend({ url: url.href })
  // A node that stops waits for two seconds. On a busy machine tables may take longer.
  const session = await open().connect({ clusterId: 'test', serverId: 'first', onNews: () => undefined })
  await session.close()
  return { url: url.href, open, close: () => run(`drop database ${name}`) }
}

async function run(statement: string): Promise<void> {
  const connection = await createConnection(SHARED_URL)
  try {
    await connection.query(statement)
  } finally {
    await connection.end()
  }
}
