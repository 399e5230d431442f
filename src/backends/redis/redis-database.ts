import { BackendRefusedError } from '../../base/model/errors.js'
import type { RedisLink } from './redis-connection.js'
import { explainRedis } from './redis-errors.js'
import type { RedisPlace } from './redis-place.js'

const NO_SUCH_DATABASE = /out of range|not allowed in cluster|invalid DB index/i

/**
 * Switches a new connection to the database that the settings name, and returns the one in use. Version 0.1 wrote to
 * database 0 if it did not understand the URL, or if Redis lacked the database. Such a mesh stays with its data.
 * @param keys keys of which a mesh with data has at least one
 * @throws BackendRefusedError
 */
export async function selectDatabase(
  { client }: RedisLink,
  { database, wasDatabaseIgnored }: Pick<RedisPlace, 'database' | 'wasDatabaseIgnored'>,
  keys: readonly string[],
): Promise<number> {
  if (database === 0) return 0
  const hasData = async () => (await Promise.all(keys.map((key) => client.exists(key)))).includes(1)
  const isInZero = wasDatabaseIgnored && (await hasData())
  const exists =
    !('nodes' in client) &&
    (await client.select(database).then(
      () => true,
      (error: Error) => (NO_SUCH_DATABASE.test(error.message) ? false : Promise.reject(explainRedis(error))),
    ))
  if (!exists) {
    if (await hasData()) return 0
    throw new BackendRefusedError(
      `this Redis has no database ${database}: name one that it has, or use \`prefix\` to keep meshes apart`,
    )
  }
  if (!isInZero || (await hasData())) return database
  await client.select(0)
  return 0
}
