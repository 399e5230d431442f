import pg from 'pg'
import type { SqlPlace } from '../settings.js'
import { PostgresConnections } from './postgres-connections.js'
import { explainPostgres } from './postgres-errors.js'
import type { PostgresSettings } from './postgres-settings.js'

/** Before 8.15, `pg` has no named exports for ES modules. */
const { escapeIdentifier } = pg.Client.prototype

/**
 * Makes connections use the schema that the URL names. Version 0.1 ignored that parameter, so a mesh whose data is in
 * the default schema stays there.
 */
export async function inSchema(settings: PostgresSettings, place: SqlPlace): Promise<PostgresSettings> {
  const { config, schema, warnings } = settings
  if (schema === undefined) return settings
  if (await isInDefaultSchema(settings, schema, place)) {
    const warning = `the URL names the schema ${schema}, but this mesh has its data in the default schema and stays there: remove the parameter`
    return { ...settings, warnings: [...warnings, warning] }
  }
  // A pooler would lose a `set search_path`, whereas it passes on or refuses an option of the connection.
  const url = new URL(config.connectionString)
  const path = escapeIdentifier(schema).replace(/[\\\s]/g, '\\$&')
  const others = url.searchParams.get('options') ?? config.options ?? ''
  url.searchParams.set('options', `${others} -c search_path=${path}`.trim())
  return { ...settings, config: { ...config, connectionString: url.href } }
}

async function isInDefaultSchema(
  { config }: PostgresSettings,
  schema: string,
  { clusterId, prefix }: SqlPlace,
): Promise<boolean> {
  const connections = new PostgresConnections(config)
  const { listener } = connections
  const hasData = async (table: string) => {
    const readable = "select has_table_privilege(to_regclass($1), 'select') as found"
    if (!(await listener.query(readable, [table])).rows[0].found) return false
    return (
      (await listener.query(`select from ${table} where cluster = $1 limit 1`, [clusterId])).rowCount === 1
    )
  }
  try {
    await connections.open()
    const table = escapeIdentifier(`${prefix}_positions`)
    return (await hasData(table)) && !(await hasData(`${escapeIdentifier(schema)}.${table}`))
  } catch (error) {
    throw explainPostgres(error)
  } finally {
    await connections.close()
  }
}
