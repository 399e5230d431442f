import { ConfigError } from '../../base/model/errors.js'
import type { Backend } from '../../base/ports/backend.js'

/** A backend's connection settings, after file and variable references have been resolved. */
export interface BackendPlace {
  readonly url?: string | readonly string[]
  readonly password?: string
  readonly prefix?: string
  readonly replicas?: number
  /** Passed to the client library unchanged. */
  readonly options?: Readonly<Record<string, unknown>>
}

interface BackendType {
  /** The URL schemes that the backend accepts, such as `redis:`. */
  readonly schemes: readonly string[]
  /** The `backendType` of `createSyncProvider` that selects this backend. */
  readonly syncType: 'REDIS' | 'DATABASE'
  /**
   * Imports the backend's module lazily. Nothing else may import it, so that servers load only the backends they
   * use.
   */
  readonly make: (place: BackendPlace) => Promise<Backend>
}

/**
 * The built-in backends. Adding one takes a row here and no other change in this folder. Each `make` states its type, or
 * the published declarations would import the optional drivers.
 */
export const BACKEND_TYPES = {
  redis: {
    schemes: ['redis:', 'rediss:'],
    syncType: 'REDIS',
    make: async (place): Promise<Backend> =>
      new (await import('../../backends/redis/redis-backend.js')).RedisBackend(place),
  },
  nats: {
    schemes: ['nats:', 'tls:'],
    syncType: 'DATABASE',
    make: async (place): Promise<Backend> =>
      new (await import('../../backends/nats/nats-backend.js')).NatsBackend(place),
  },
  postgres: {
    schemes: ['postgres:', 'postgresql:'],
    syncType: 'DATABASE',
    make: async (place): Promise<Backend> => {
      const { PostgresBackend } = await import('../../backends/sql/postgres/postgres-backend.js')
      return new PostgresBackend(withOneUrl(place))
    },
  },
  mariadb: {
    schemes: ['mariadb:', 'mysql:'],
    syncType: 'DATABASE',
    make: async (place): Promise<Backend> => {
      const { MariaBackend } = await import('../../backends/sql/mariadb/mariadb-backend.js')
      return new MariaBackend(withOneUrl(place))
    },
  },
  sqlite: {
    schemes: ['sqlite:'],
    syncType: 'DATABASE',
    make: async (place): Promise<Backend> => {
      const { sqliteAt } = await import('../../backends/sql/sqlite/sqlite-backend.js')
      return sqliteAt(withOneUrl(place))
    },
  },
} as const satisfies Readonly<Record<string, BackendType>>

/** The name of a built-in backend. */
export type BackendTypeName = keyof typeof BACKEND_TYPES

export const BACKEND_TYPE_NAMES = Object.keys(BACKEND_TYPES) as BackendTypeName[]

/** Requires a single URL, because a database is addressed by its primary. */
function withOneUrl({ url, ...place }: BackendPlace): Omit<BackendPlace, 'url'> & { readonly url?: string } {
  const [first, ...others] = [url ?? []].flat()
  if (others.length > 0) throw new ConfigError('backend.url: a database has one URL')
  return first === undefined ? place : { ...place, url: first }
}

const SCHEMES = BACKEND_TYPE_NAMES.flatMap((name) => BACKEND_TYPES[name].schemes)
export const BACKEND_URL_EXAMPLES = `one of ${SCHEMES.map((scheme) => `${scheme}//…`).join(', ')} expected`

/** The backend that a URL means by how it begins. */
export function backendTypeOf(url: string): BackendTypeName | undefined {
  if (!URL.canParse(url)) return undefined
  return BACKEND_TYPE_NAMES.find((name) =>
    BACKEND_TYPES[name].schemes.some((scheme) => url.startsWith(scheme)),
  )
}
