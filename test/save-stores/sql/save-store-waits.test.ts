/** What the stores and the backend do while a statement waits in the database: for a lock, or for a standby. */
import { createPool, type RowDataPacket } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { mariadbSaves, postgresSaves, type SaveStores } from '../../../src/index.js'
import { PostgresBackend } from '../../../src/postgres.js'
import { checkFaults } from '../../../src/testing/save-store-faults.js'
import { saveStoreConformance } from '../../../src/testing.js'
import { startDatabases, withoutDatabases } from '../../backends/sql/private-databases.js'
import { until } from '../../until.js'

const SAVE = { state: 1, mark: 'first' }
const FIRST = { replaces: null }
const WHO = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
const PIECES = [{ partition: '', replica: 'a@1', from: 0, to: 1, bytes: Buffer.of(1) }]
const UNCONFIRMED = /wait for a synchronous standby was cancelled/
let names = 0

/** A table that does not exist yet. */
interface Table extends SaveStores {
  readonly name: string
  /** Runs on one connection of its own. */
  admin(sql: string): Promise<unknown>
  /** Counts the statements that are running on the table. */
  waiting(): Promise<number>
}

function postgresPool(t: Test, connectionString: string, settings: pg.PoolConfig = {}): pg.Pool {
  const pool = new pg.Pool({ connectionString, ...settings }).on('error', () => undefined)
  t.teardown(() => pool.end())
  return pool
}

function onPostgres(t: Test, direct: string, url = direct, settings: pg.PoolConfig = {}) {
  const name = `saves_${++names}_`
  const admin = postgresPool(t, direct, { max: 1, idleTimeoutMillis: 0 })
  const watcher = postgresPool(t, direct)
  const count = async (condition: string, columns = '') =>
    (await watcher.query(`select ${columns} from pg_stat_activity where ${condition}`)).rowCount!
  return {
    ...postgresSaves(postgresPool(t, url, settings), name),
    name,
    admin: (sql: string) => admin.query(sql),
    waiting: () => count(`wait_event_type = 'Lock' and position('${name}' in query) > 0`),
    waitingForStandby: () => count("wait_event = 'SyncRep'"),
    cancelWaitForStandby: () => count("wait_event = 'SyncRep'", 'pg_cancel_backend(pid)'),
  }
}

async function onMysql(t: Test, uri: string) {
  const name = `game.saves_${++names}_`
  const [pool, watcher] = [createPool(uri), createPool(uri)]
  const admin = createPool({ uri, connectionLimit: 1, multipleStatements: true })
  t.teardown(() => Promise.all([pool.end(), watcher.end(), admin.end()]))
  await admin.query('create database if not exists game')
  const waiting = async () => {
    const [threads] = await watcher.query<RowDataPacket[]>('show full processlist')
    return threads.filter(({ Info }) => Info?.includes(name.slice('game.'.length))).length
  }
  return { ...mariadbSaves(pool, name), name, pool, admin: (sql: string) => admin.query(sql), waiting }
}

function checkLock(
  t: Test,
  title: string,
  create: (t: Test) => Table | Promise<Table>,
  lock: string,
  unlock: string,
) {
  checkFaults<Table>((rule, body) => t.test(`${title}: ${rule}`, async (t) => body(await create(t))), {
    async lock({ admin, name, waiting }, meanwhile) {
      await admin(lock.replace('%', name))
      await meanwhile(waiting).finally(() => admin(unlock))
    },
  })
}

t.test('on private databases', { skip: withoutDatabases }, async (t) => {
  const { mariadb, mysql, pgbouncer, postgres } = await startDatabases(t)
  const POSTGRES_URLS = Object.entries({ PostgreSQL: postgres, PgBouncer: pgbouncer })
  const MYSQL_URLS = Object.entries({ MariaDB: mariadb, MySQL: mysql })
  const SYNCHRONOUS = { options: '-c synchronous_commit=on -c client_min_messages=error' }

  t.test('locks', async (t) => {
    // These mostly wait.
    t.jobs = 4
    for (const [title, url] of POSTGRES_URLS) {
      const create = (t: Test) => onPostgres(t, postgres, url)
      checkLock(t, `${title}, the table`, create, 'begin; lock table %', 'rollback')
      checkLock(t, `${title}, its rows`, create, 'begin; select from % for update', 'rollback')
    }
    for (const [title, url] of MYSQL_URLS) {
      const create = (t: Test) => onMysql(t, url)
      checkLock(t, `${title}, a dump`, create, 'lock tables % read', 'unlock tables')
      checkLock(t, `${title}, a migration`, create, 'lock tables % write', 'unlock tables')
      checkLock(t, `${title}, its rows`, create, 'begin; select 1 from % for update', 'rollback')
    }
  })

  for (const [title, url] of POSTGRES_URLS)
    t.test(
      `${title}: neither query_timeout nor the end of a backend's session leaves a statement waiting`,
      async (t) => {
        const { admin, name, of, waiting } = onPostgres(t, postgres, url, { query_timeout: 1_500 })
        await postgresSaves(postgresPool(t, postgres), name).of('steve').read()
        const session = await new PostgresBackend({ url, prefix: name }).connect(WHO)
        await admin(`begin; lock table ${name}`)
        await t.rejects(of('steve').read(), /timeout/)
        await until(async () => (await waiting()) === 0)
        await admin(`lock table ${name}_positions`)
        const refused = t.rejects(session.cells.offer(PIECES))
        await until(async () => (await waiting()) > 0)
        await session.close()
        await refused
        await until(async () => (await waiting()) === 0)
        await admin('rollback')
      },
    )

  t.test('PostgreSQL: the game never gets a connection that a late cancel could still hit', async (t) => {
    const { admin, name } = onPostgres(t, postgres)
    const pool = postgresPool(t, postgres, { max: 1, query_timeout: 1_500 })
    const store = postgresSaves(pool, name).of('steve')
    const processOfGame = async () => (await pool.query('select pg_backend_pid() as id')).rows[0].id
    await postgresSaves(postgresPool(t, postgres), name).of('steve').read()
    const cancelled = await processOfGame()
    await admin(`begin; lock table ${name}`)
    await t.rejects(store.read(), /timeout/)
    await admin('rollback')
    t.not(await processOfGame(), cancelled)
  })

  for (const [title, url] of MYSQL_URLS)
    t.test(`${title}: the game's connection keeps its own limits`, async (t) => {
      const { of, pool } = await onMysql(t, url)
      const limits = { sql: 'select @@lock_wait_timeout, @@innodb_lock_wait_timeout', rowsAsArray: true }
      await pool.query('set lock_wait_timeout = 77, innodb_lock_wait_timeout = 33')
      await of('steve').write(SAVE, FIRST)
      await t.rejects(mariadbSaves(pool, 'game.missing', { create: false }).of('steve').read())
      t.same((await pool.query(limits))[0], [[77, 33]])
    })

  t.test('MySQL passes the conformance suite', async (t) => {
    saveStoreConformance(
      (rule, body) => t.test(rule, body),
      async () => {
        const pool = createPool(mysql)
        const name = `game.saves_${++names}_`
        return { of: (id: string) => mariadbSaves(pool, name).of(id), close: () => pool.end() }
      },
    )
  })

  t.test('PostgreSQL: a write whose wait for the standby is cancelled fails', async (t) => {
    const table = onPostgres(t, postgres, postgres, SYNCHRONOUS)
    const { cancelWaitForStandby, name, waitingForStandby } = table
    const cancelled = (write: Promise<unknown>) =>
      Promise.all([t.rejects(write, UNCONFIRMED), until(async () => (await cancelWaitForStandby()) > 0)])
    const local = postgresSaves(postgresPool(t, postgres), name)
    await local.of('steve').read()
    const client = new pg.Client({ connectionString: postgres, ...SYNCHRONOUS })
    await client.connect()
    t.teardown(() => client.end())

    for (const [id, { of }] of Object.entries({ pool: table, client: postgresSaves(client, name) })) {
      await cancelled(of(id).write(SAVE, FIRST))
      await cancelled(of(id).write({ state: 2, mark: 'second' }, { replaces: 'first' }))
      t.equal((await of(id).read())?.mark, 'second', 'although the primary shows it')
    }

    const limit = new AbortController()
    const refused = t.rejects(table.of('steve').write(SAVE, { ...FIRST, signal: limit.signal }))
    await until(async () => (await waitingForStandby()) === 1)
    limit.abort()
    await refused
    await until(async () => (await waitingForStandby()) === 0)

    await (await new PostgresBackend({ url: postgres, prefix: name }).connect(WHO)).close()
    const session = await new PostgresBackend({ url: postgres, prefix: name, options: SYNCHRONOUS }).connect(
      WHO,
    )
    t.teardown(() => session.close())
    await cancelled(session.cells.offer(PIECES))
  })

  for (const [title, url] of MYSQL_URLS)
    t.test(`${title}: the store never ends a wait for a semi-synchronous replica`, async (t) => {
      const { admin, of, waiting } = await onMysql(t, url)
      const enable = `set global rpl_semi_sync_${title === 'MySQL' ? 'source' : 'master'}_enabled =`
      const save = { state: 'é😀', mark: 'first' }
      await of('steve').write(save, FIRST)
      await of('steve').write(save, { replaces: 'first' })
      t.same(await of('steve').read(), save)
      await admin(`${enable} 1`)
      const limit = new AbortController()
      const givenUp = t.rejects(of('alex').write(SAVE, { ...FIRST, signal: limit.signal }))
      await until(async () => (await waiting()) === 1)
      limit.abort()
      await givenUp
      // A save that is written back unchanged waits too. It outlasts the limit for a lock, and the other call's connection.
      await t.rejects(of('steve').write(save, { replaces: 'first', signal: AbortSignal.timeout(2_500) }), {
        name: 'TimeoutError',
      })
      t.equal(await waiting(), 2)
      await admin(`${enable} 0`)
    })
})
