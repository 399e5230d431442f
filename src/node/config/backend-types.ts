import { ConfigError } from '../../base/model/errors.js'
import type { Backend } from '../../base/ports/backend.js'

/** What a backend is made of, once texts from files and variables are read. */
export interface BackendPlace {
  readonly url?: string | readonly string[]
  readonly password?: string
  readonly prefix?: string
  /** For the driver, as they are. */
  readonly options?: Readonly<Record<string, unknown>>
}

interface BackendType {
  /** What its URLs begin with, such as `redis:`. */
  readonly schemes: readonly string[]
  /** The `backendType` of `createSyncProvider` that means it. */
  readonly syncType: 'REDIS' | 'DATABASE'
  /** Loads its module, which nothing else may import: a server without this backend has no use for it. */
  readonly make: (place: BackendPlace) => Promise<Backend>
}

/** The backends that settings can name. A new one takes a row here, and nothing else in this folder. */
export const BACKEND_TYPES = {
  redis: {
    schemes: ['redis:', 'rediss:'],
    syncType: 'REDIS',
    make: async (place) => new (await import('../../backends/redis/redis-backend.js')).RedisBackend(place),
  },
  nats: {
    schemes: ['nats:', 'tls:'],
    syncType: 'DATABASE',
    make: async (place) => new (await import('../../backends/nats/nats-backend.js')).NatsBackend(place),
  },
  postgres: {
    schemes: ['postgres:', 'postgresql:'],
    syncType: 'DATABASE',
    make: async (place) => {
      const { PostgresBackend } = await import('../../backends/sql/postgres/postgres-backend.js')
      return new PostgresBackend(withOneUrl(place))
    },
  },
  mariadb: {
    schemes: ['mariadb:', 'mysql:'],
    syncType: 'DATABASE',
    make: async (place) => {
      const { MariaBackend } = await import('../../backends/sql/mariadb/mariadb-backend.js')
      return new MariaBackend(withOneUrl(place))
    },
  },
  sqlite: {
    schemes: ['sqlite:'],
    syncType: 'DATABASE',
    make: async (place) => {
      const { sqliteAt } = await import('../../backends/sql/sqlite/sqlite-backend.js')
      return sqliteAt(withOneUrl(place))
    },
  },
} as const satisfies Readonly<Record<string, BackendType>>

/** Name of a backend that silo-mesh has. */
export type BackendTypeName = keyof typeof BACKEND_TYPES

export const BACKEND_TYPE_NAMES = Object.keys(BACKEND_TYPES) as BackendTypeName[]

/** A database has one address: the server that takes writes. */
function withOneUrl({ url, ...place }: BackendPlace): Omit<BackendPlace, 'url'> & { readonly url?: string } {
  const [first, ...others] = [url ?? []].flat()
  if (others.length > 0) throw new ConfigError('backend.url: a database has one URL')
  return first === undefined ? place : { ...place, url: first }
}
