/** Pools with their default settings, as the guide shows them. The drivers are optional, so they are loaded on use. */

export type DatabaseType = 'postgres' | 'mariadb'

export async function openPostgres(url: string) {
  const { Pool } = (await import('pg')).default
  // Without a listener, pg ends the process when an idle connection drops.
  return new Pool({ connectionString: url }).on('error', () => undefined)
}

export async function openMariadb(url: string) {
  const { createPool } = await import('mysql2')
  return createPool(url).promise()
}

/** Makes a database on the server of `url`, and returns its URL. */
export async function createDatabase(type: DatabaseType, url: string, name: string): Promise<string> {
  const pool: { query(text: string): Promise<unknown>; end(): Promise<void> } =
    type === 'postgres' ? await openPostgres(url) : await openMariadb(url)
  await pool.query(`CREATE DATABASE ${name}`).finally(() => pool.end())
  return new URL(`/${name}`, url).href
}
