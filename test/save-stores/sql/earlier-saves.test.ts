import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { mariadbSaves, postgresSaves } from '../../../src/index.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { until } from '../../until.js'
import { checkEarlierSaves, DAYS_OF_PLAY, playDaily, playerIn } from '../earlier-saves.js'

const schema = `silo_earlier_${process.pid}`
const table = `${schema}.saves`

const copies = `${table}_silo_earlier`
const EXPIRED = 1_200
const RECENT = 20_000
/** Later than any time at which `playerIn` saves. */
const RECENT_MS = 1_900_000_000_000
/** Those rows lie in the players' future, so the sweeps leave notes. */
const NO_NOTE = "id <> 'silo-mesh:clocks'"

async function postgresPool(t: Test) {
  const pool = new pg.Pool({ connectionString: SHARED_URL, max: 3 })
  await pool.query(`create schema ${schema}`)
  t.teardown(() => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()))
  return pool
}

t.test('PostgreSQL keeps earlier saves', { skip: withoutPostgres }, async (t) => {
  const pool = await postgresPool(t)
  await checkEarlierSaves(t, (options) => postgresSaves(pool, table, options))
  const long = 'a'.repeat(63)
  t.throws(() => postgresSaves(pool, long, { keepEarlier: {} }), /at most 50 characters/)
  t.equal(await postgresSaves(pool, `${schema}.${long}`).delete('steve'), false)
})

t.test('MariaDB keeps earlier saves', { skip: withoutMaria }, async (t) => {
  const pool = createPool(MARIADB_URL)
  await pool.query(`create database ${schema}`)
  t.teardown(() => pool.query(`drop database ${schema}`).finally(() => pool.end()))
  await checkEarlierSaves(t, (options) => mariadbSaves(pool, table, options))
})

t.test(
  'a user of MariaDB who is denied the copies saves, and hears of the rest',
  { skip: withoutMaria },
  async (t) => {
    const root = createPool(MARIADB_URL)
    await root.query(`create database ${schema}`)
    await root.query(`create user ${schema}`)
    const pool = createPool(Object.assign(new URL(MARIADB_URL), { username: schema, password: '' }).href)
    t.teardown(async () => {
      await pool.end()
      await root.query(`drop user ${schema}`)
      await root.query(`drop database ${schema}`).finally(() => root.end())
    })
    await playerIn(mariadbSaves(root, table, { keepEarlier: {} }), 'steve')(0, true)
    await root.query(`grant select, insert, update, delete on ${table} to ${schema}`)
    const warningOf = () =>
      new Promise((resolve) => process.once('warning', ({ message }) => resolve(message)))
    const remedy = /denied the earlier saves.*grant SELECT/

    const stores = mariadbSaves(pool, table, { keepEarlier: {} })
    const ofCopy = warningOf()
    await playerIn(stores, 'alex')(1, true)
    t.match(await ofCopy, remedy)
    await t.rejects(stores.earlier('steve'), remedy)
    await t.rejects(stores.delete('steve'), remedy)
    t.ok(await stores.of('steve').read(), 'the deletion can be repeated')

    const ofDeletion = warningOf()
    t.equal(
      await mariadbSaves(pool, table).delete('steve'),
      true,
      'a store without the option needs no grant',
    )
    t.match(await ofDeletion, /earlier saves of steve remain/)
  },
)

t.test(
  'the statements that MariaDB keeps prepared do not grow with the copies',
  { skip: withoutMaria },
  async (t) => {
    const pool = createPool({ uri: MARIADB_URL, connectionLimit: 1 })
    await pool.query(`create database ${schema}`)
    t.teardown(() => pool.query(`drop database ${schema}`).finally(() => pool.end()))
    // With such a short time, every copy is followed by an expiry.
    const stores = mariadbSaves(pool, table, { keepEarlier: { forMs: 180_000, most: 2 } })
    const steve = playerIn(stores, 'steve')
    const preparedAfter = async (from: number) => {
      for (let minute = from; minute < from + 30; minute++) await steve(minute, true)
      await until(async () => (await stores.earlier('steve'))[0]?.state, {
        is: { minute: from + 29, name: '界\0' },
      })
      await playerIn(stores, `player ${from}`)(from, true)
      for await (const _ of stores.readAll());
      await stores.delete(`player ${from}`)
      return (await pool.query("show session status like 'Com_stmt_prepare'"))[0]
    }
    const before = await preparedAfter(0)
    t.same(await preparedAfter(30), before)
  },
)

t.test(
  'MariaDB expires copies in batches, and passes a locked one that stays',
  { skip: withoutMaria },
  async (t) => {
    const pool = createPool(MARIADB_URL)
    await pool.query(`create database ${schema}`)
    const locker = await pool.getConnection()
    t.teardown(async () => {
      await locker.rollback()
      await pool.query(`drop database ${schema}`).finally(() => pool.end())
    })
    const open = () => mariadbSaves(pool, table, { keepEarlier: {} })
    const countBefore = async (ms: number) =>
      (
        (
          await pool.query(`select count(*) as count from ${copies} where time_ms < ${ms} and ${NO_NOTE}`)
        )[0] as {
          count: number
        }[]
      )[0]!.count
    await playDaily(open(), 1)
    await until(() => countBefore(RECENT_MS).catch(() => 0), { is: DAYS_OF_PLAY })
    // Nearly all rows have expired, which makes a scan of the table look cheapest.
    await pool.query(`insert into ${copies} select seq, 'c', seq, '{}' from ${schema}.seq_1_to_${EXPIRED}`)
    await pool.query(`insert into ${copies} values ('0', 'c', ${RECENT_MS}, '{}')`)
    await locker.beginTransaction()
    await locker.query(`select 1 from ${copies} where id = '0' and copy = 'c' for update`)
    await playerIn(open(), 'second')(1, true)
    await until(() => countBefore(RECENT_MS), { is: DAYS_OF_PLAY + 1 })
    t.equal(await countBefore(RECENT_MS + 1), DAYS_OF_PLAY + 2)
  },
)

t.test(
  'PostgreSQL expires copies in batches, through an index that it adds',
  { skip: withoutPostgres },
  async (t) => {
    const pool = await postgresPool(t)
    await pool.query(
      `create table ${copies} (id text, copy text, time_ms bigint, save text, primary key (id, copy))`,
    )
    await pool.query(`insert into ${copies} select n, 'c', case when n <= ${EXPIRED} then n else ${RECENT_MS} end, '{}'
    from generate_series(1, ${EXPIRED + RECENT}) as n; analyze ${copies}`)
    const batches: { removed: number; plan: string }[] = []
    const watching = {
      async query(statement: { text: string; values: unknown[] }) {
        if (!/^DELETE.*time_ms </.test(statement.text)) return pool.query(statement)
        const { rows } = await pool.query(`explain ${statement.text}`, statement.values)
        const result = await pool.query(statement)
        batches.push({ removed: result.rowCount!, plan: JSON.stringify(rows) })
        return result
      },
    }
    const stores = postgresSaves(watching, table, { keepEarlier: {} })
    await playDaily(stores, 0)
    await playerIn(stores, 'steve')(0, true)
    await until(() => batches.map(({ removed }) => removed), { is: [500, 500, 200] })
    for (const { plan } of batches) t.notMatch(plan, /Seq Scan/)
    t.equal(
      (await pool.query(`select 1 from ${copies} where ${NO_NOTE}`)).rowCount,
      RECENT + DAYS_OF_PLAY + 1,
    )
  },
)

t.test(
  'a role of PostgreSQL needs no more than its grants on the copies',
  { skip: withoutPostgres },
  async (t) => {
    const root = await postgresPool(t)
    await root.query(`create role ${schema}`)
    const asRole = { connectionString: SHARED_URL, options: `-c role=${schema}` }
    const [pool, client] = [new pg.Pool(asRole), new pg.Client(asRole)]
    t.teardown(async () => {
      await Promise.all([pool.end(), client.end()])
      await root.query(`drop owned by ${schema}; drop role ${schema}`)
    })
    const owned = postgresSaves(root, table, { keepEarlier: {} })
    await playerIn(owned, 'steve')(0, true)
    await until(
      async () => (await root.query(`select to_regclass('${table}_silo_expiry') as name`)).rows[0].name,
    )
    await root.query(`drop index ${table}_silo_expiry`)
    await root.query(`grant usage on schema ${schema} to ${schema}; grant all on ${table} to ${schema}`)
    const stores = postgresSaves(pool, table, { keepEarlier: {} })
    await t.rejects(stores.earlier('steve'), /denied the earlier saves.*grant SELECT/)
    await t.rejects(stores.delete('steve'), /denied the earlier saves.*grant SELECT/)

    await client.connect()
    await client.query('begin')
    const warning = new Promise((resolve) => process.once('warning', ({ message }) => resolve(message)))
    t.equal(
      await postgresSaves(client, table).delete('steve'),
      true,
      'a store without the option needs no grant',
    )
    t.match(await warning, /earlier saves of steve remain/)
    t.equal((await client.query('commit')).command, 'COMMIT')

    await root.query(`grant select, insert, delete on ${copies} to ${schema}`)
    await playDaily(stores, 20_000)
    await playerIn(stores, 'alex')(20_000, true)
    await until(async () => (await owned.earlier('steve')).length, {
      is: 0,
      what: 'the copy expires without the index',
    })
  },
)

t.test('copies are refused on a single client', async (t) => {
  const client = new pg.Client()
  t.throws(() => postgresSaves(client, table, { keepEarlier: {} }), /keepEarlier needs a Pool/)
  t.doesNotThrow(() => postgresSaves(client, table))
})

t.test('the save of a move is one statement, as without copies', { skip: withoutPostgres }, async (t) => {
  const pool = await postgresPool(t)
  let statements = 0
  const counting = {
    query(statement: { text: string; values: unknown[] }) {
      statements += 1
      return pool.query(statement)
    },
  }
  const steve = playerIn(postgresSaves(counting, table, { keepEarlier: {} }), 'steve')
  await steve(0)
  statements = 0
  for (let minute = 1; minute <= 14; minute++) await steve(minute)
  t.equal(statements, 14)
})

t.test('saves go on while the table of copies is locked', { skip: withoutPostgres }, async (t) => {
  const pool = await postgresPool(t)
  const stores = postgresSaves(pool, table, { keepEarlier: {} })
  await playerIn(stores, 'first')(0, true)
  const locker = await pool.connect()
  await locker.query(`begin; lock table ${table}_silo_earlier`)
  const names = ['a', 'b', 'c', 'd', 'e']
  await Promise.all(names.map((name) => playerIn(stores, name)(1, true)))
  for (const name of names) t.match(await stores.of(name).read(), { state: { minute: 1 } })
  await locker.query('commit').finally(() => locker.release())
  await playerIn(stores, 'last')(2, true)
})
