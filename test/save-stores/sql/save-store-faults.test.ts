import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { type ManagedSaveStores, mariadbSaves, memorySaves, postgresSaves } from '../../../src/index.js'
import { checkFaults, type SaveStoreFaults } from '../../../src/testing/save-store-faults.js'
import { FaultyRelay } from '../../backends/sql/faulty-relay.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'

const FIRST = { replaces: null }
const SAVE = { state: 1, mark: 'first' }
let places = 0

type Run = (sql: string) => Promise<unknown>

/** A table `saves` that does not exist yet, and a pool with default settings that reaches it through a relay. */
interface Place extends ManagedSaveStores {
  readonly relay: FaultyRelay
  /** Runs on a connection that no fault touches. */
  readonly admin: Run
  another(options: { create: boolean }): ManagedSaveStores
  /** Makes the open connections read-only, and lets them lead to the schema or database `stale`. */
  demote(): Promise<void>
  readonly stale: string
  close(): Promise<void>
}

async function onPostgres() {
  const schema = `silo_faults_${process.pid}_${++places}`
  const options = `-c search_path=${schema}`
  const client = new pg.Client({ connectionString: SHARED_URL, options })
  await client.connect()
  await client.query(`create schema ${schema}; create schema ${schema}_stale`)
  const relay = await FaultyRelay.before(SHARED_URL)
  const pool = new pg.Pool({ connectionString: relay.url, options, application_name: schema })
  pool.on('error', () => undefined)
  return {
    ...postgresSaves(pool, 'saves'),
    client,
    relay,
    admin: (sql) => client.query(sql),
    another: (settings) => postgresSaves(pool, 'saves', settings),
    stale: `${schema}_stale`,
    async demote() {
      for (const each of await Promise.all(Array.from({ length: 10 }, () => pool.connect()))) {
        await each.query(`set search_path = ${schema}_stale; set default_transaction_read_only = on`)
        each.release()
      }
    },
    async close() {
      relay.close()
      await pool.end()
      await client.query(`drop schema ${schema}, ${schema}_stale cascade`).finally(() => client.end())
    },
  } satisfies Place & Record<string, unknown>
}

async function onMariadb(): Promise<Place> {
  const database = `silo_faults_${process.pid}_${++places}`
  const admin = createPool({ uri: MARIADB_URL, connectionLimit: 1, multipleStatements: true })
  await admin.query(`create database ${database}; create database ${database}_stale; use ${database}`)
  const relay = await FaultyRelay.before(new URL(`/${database}`, MARIADB_URL).href)
  const pool = createPool(relay.url)
  return {
    ...mariadbSaves(pool, 'saves'),
    relay,
    admin: (sql) => admin.query(sql),
    another: (settings) => mariadbSaves(pool, 'saves', settings),
    stale: `${database}_stale`,
    async demote() {
      for (const each of await Promise.all(Array.from({ length: 10 }, () => pool.getConnection()))) {
        // A statement that is already prepared would keep its database.
        await each.changeUser({})
        await each.query(`use ${database}_stale`)
        await each.query('set session transaction read only')
        each.release()
      }
    },
    async close() {
      relay.close()
      await pool.end().catch(() => undefined)
      await admin
        .query(`drop database ${database}; drop database ${database}_stale`)
        .finally(() => admin.end())
    },
  }
}

const FAULTS: SaveStoreFaults<Place> = {
  silence: ({ relay }) => relay.silence(),
  delay: ({ relay }) => relay.delay(),
  async failOver({ admin, demote, stale }, meanwhile) {
    await admin(
      `create table ${stale}.saves as select * from saves; alter table ${stale}.saves add primary key (id)`,
    )
    await meanwhile()
    await demote()
  },
  async restore({ admin }, meanwhile) {
    await admin('create table backup as select * from saves; drop table saves')
    await meanwhile()
    await admin('create table saves as select * from backup where false')
    await meanwhile()
    await admin('insert into saves select * from backup; alter table saves add primary key (id)')
  },
}

const DATABASES = [
  { name: 'PostgreSQL', skip: withoutPostgres, create: onPostgres },
  { name: 'MariaDB', skip: withoutMaria, create: onMariadb },
]

async function opened<Opened extends Place>(t: Test, create: () => Promise<Opened>): Promise<Opened> {
  const place = await create()
  t.teardown(() => place.close())
  return place
}

for (const { create, name, skip } of DATABASES)
  t.test(name, { skip }, async (t) => {
    checkFaults<Place>(
      (rule, body) => t.test(rule, async (t) => body(await opened<Place>(t, create))),
      FAULTS,
    )

    t.test('create: false leaves a missing table missing', async (t) => {
      const place = await opened<Place>(t, create)
      const steve = place.another({ create: false }).of('steve')
      await t.rejects(steve.read(), { code: 'SAVE_CALLBACK_FAILED', message: /create: false/ })
      await t.rejects(steve.write(SAVE, FIRST), /create: false/)
      await place.of('steve').write(SAVE, FIRST)
      t.strictSame(await steve.read(), SAVE)
    })

    t.test('a table that has lost its key takes no first save', async (t) => {
      const { admin, another, of } = await opened<Place>(t, create)
      await of('steve').write(SAVE, FIRST)
      await admin(
        'create table keyless as select * from saves; drop table saves; alter table keyless rename to saves',
      )
      for (const store of [of('steve'), another({ create: true }).of('steve')])
        await t.rejects(store.write(SAVE, FIRST), /no primary key on id/)
    })

    t.test('a list has more than one page', async (t) => {
      const { admin, list, of } = await opened<Place>(t, create)
      await of('steve').read()
      const ids = Array.from({ length: 2_001 }, (_, index) => `player ${index}`)
      await admin(`insert into saves values ${ids.map((id) => `('${id}', '1', null)`).join()}`)
      const listed = []
      for await (const id of list()) listed.push(id)
      t.strictSame(listed.sort(), ids.sort())
    })
  })

t.test('a single client and a wrapper work, and stay open', { skip: withoutPostgres }, async (t) => {
  const { client } = await opened(t, onPostgres)
  const pools = { client, wrapper: { query: (statement: { text: string }) => client.query(statement) } }
  for (const [id, pool] of Object.entries(pools)) {
    const { read, write } = postgresSaves(pool, 'saves').of(id)
    await write(SAVE, FIRST)
    const limit = new AbortController()
    const refused = t.rejects(read({ signal: limit.signal }))
    limit.abort()
    await refused
    await client.query('set default_transaction_read_only = on')
    await t.rejects(read({ signal: new AbortController().signal }), /must lead to the primary/)
    t.strictSame(await read(), SAVE, 'a tool may read from a replica')
    t.strictSame(
      await memorySaves().of(id, { from: { read, write } }).read(),
      SAVE,
      'and so may a carry-over',
    )
    await client.query('reset default_transaction_read_only')
  }
})
