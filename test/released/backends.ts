import { Client } from 'pg'
import type { Test } from 'tap'
import type { BackendSettings } from '../../src/index.js'
import { checkWritesFromAfar, distantUrl } from '../backends/from-afar.js'
import { answers as natsAnswers, removeStreams } from '../backends/nats/private-nats.js'
import { answers as redisAnswers, removeKeys } from '../backends/redis/private-redis.js'
import { withoutPostgres } from '../backends/sql/postgres-server.js'
import { until } from '../until.js'
import { checkContents, checkGoesOn, checkListing, holds, writeContents } from './contents.js'
import type { Build } from './releases.js'
import { Servers } from './servers.js'

const REDIS = process.env.SILO_TEST_REDIS ?? 'redis://127.0.0.1:6379'
const POSTGRES = process.env.SILO_TEST_POSTGRES ?? 'postgres://postgres@127.0.0.1:5432/postgres'
const NATS = process.env.SILO_TEST_NATS ?? 'nats://127.0.0.1:4222'
const prefix = `silo_released_${process.pid}`

export interface Service {
  readonly backend: BackendSettings & { readonly url: string }
  readonly skip: string | false
  /** Removes everything under the prefix. */
  clean(): Promise<void>
}

export const SERVICES: readonly Service[] = [
  {
    backend: { type: 'redis', url: REDIS, prefix },
    skip: (await redisAnswers(REDIS)) ? false : `service missing: no Redis at ${REDIS}`,
    clean: () => removeKeys(REDIS, prefix),
  },
  {
    backend: { type: 'postgres', url: POSTGRES, prefix },
    skip: withoutPostgres,
    async clean() {
      const client = new Client(POSTGRES)
      await client.connect()
      const tables = 'select tablename from pg_tables where starts_with(tablename, $1)'
      const { rows } = await client.query(tables, [`${prefix}_`])
      for (const { tablename } of rows) await client.query(`drop table ${tablename} cascade`)
      await client.end()
    },
  },
  {
    backend: { type: 'nats', url: NATS, prefix },
    skip: (await natsAnswers(NATS)) ? false : `service missing: no NATS with JetStream at ${NATS}`,
    clean: () => removeStreams(NATS, prefix),
  },
]

/** Reads what a release left in a backend, and then shares that backend with a server of `sharer`. */
export async function checkBackend(
  t: Test,
  service: Service,
  release: Build,
  today: Build,
  sharer = today,
): Promise<void> {
  const { backend } = service
  const servers = new Servers(t)
  try {
    const oldLobby = await servers.start(release, 'lobby', { backend })
    const contents = await writeContents(release, oldLobby, await servers.start(release, 'mine', { backend }))
    await servers.stop()

    // The newcomer has no journal and no running peer, so all that it knows comes from the backend.
    const newcomer = await servers.start(today, 'newcomer', { backend })
    await newcomer.ready
    await until(() => holds(newcomer, contents.stocks) && newcomer.state.get('motd'), {
      what: 'the newcomer has read the backend',
    })
    await checkContents(t, newcomer, contents)

    const lobby = await servers.start(sharer, 'lobby', { backend })
    const mine = await servers.start(today, 'mine', { backend })
    await Promise.all([lobby.ready, mine.ready])
    await until(() => [lobby, mine, newcomer].every((node) => node.status().links === 2), {
      what: 'all three are linked',
    })
    // A backend holds the key of a large item, and only servers hold its text.
    await checkListing(t, newcomer, contents)
    await checkGoesOn(t, lobby, newcomer, contents)
  } finally {
    await servers.stop()
    await service.clean()
  }
}

/** A distant server gets its strong writes with the help of a busy one, of which there is one of each version. */
export async function checkForwarding(
  t: Test,
  service: Service,
  release: Build,
  today: Build,
): Promise<void> {
  const { backend } = service
  const servers = new Servers(t)
  const url = await distantUrl(t, backend.url)
  try {
    const near = [
      await servers.start(release, 'old', { backend }),
      await servers.start(today, 'near', { backend }),
    ]
    await checkWritesFromAfar(t, await servers.start(today, 'far', { backend: { ...backend, url } }), near)
  } finally {
    await servers.stop()
    await service.clean()
  }
}
