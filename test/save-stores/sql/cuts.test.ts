import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { mariadbSaves, postgresSaves } from '../../../src/index.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { startMysql, withoutMysql } from '../../backends/sql/private-databases.js'
import { until } from '../../until.js'
import { checkCuts, cut, freshSaves, marksOf, withOldSaves } from '../cuts.js'

const database = `silo_cuts_${process.pid}`
const LEVELS = ['read committed', 'repeatable read', 'serializable']

t.test('PostgreSQL in LATIN1', { skip: withoutPostgres }, async (t) => {
  const server = new pg.Pool({ connectionString: SHARED_URL })
  await server.query(`create database ${database} encoding 'LATIN1' locale 'C' template template0`)
  t.teardown(() => server.query(`drop database ${database}`).finally(() => server.end()))
  const connect = (t: Test, level: string) => {
    const options = `-c default_transaction_isolation=${level.replace(' ', '\\ ')}`
    const pool = new pg.Pool({ connectionString: new URL(`/${database}`, SHARED_URL).href, options })
    t.teardown(() => pool.end())
    return pool
  }
  for (const level of LEVELS)
    await t.test(level, async (t) => {
      const pool = connect(t, level)
      const [chunks, players] = [postgresSaves(pool, 'chunks'), postgresSaves(pool, 'players')]
      await checkCuts(t, chunks, players)

      const saves = await withOldSaves([chunks.of(level), players.of(level)])
      const login = await pool.connect()
      await login.query(`begin; update players set mark = 'claimed' where id = '${level}'`)
      const cutting = cut(saves)
      const waiting = `select from pg_stat_activity where datname = '${database}' and wait_event_type = 'Lock'`
      await until(async () => (await pool.query(waiting)).rowCount === 1)
      await login.query('commit').finally(() => login.release())
      t.same(
        [await cutting, await marksOf(saves)],
        [false, ['old', 'claimed']],
        'a login that commits meanwhile',
      )
    })

  await t.test("a game's own table, with other types and a trigger that skips a row", async (t) => {
    const pool = connect(t, LEVELS[0]!)
    await pool.query(`create table own (id uuid primary key, state jsonb not null, mark varchar(400));
      create function skip() returns trigger language plpgsql as 'begin return null; end';
      create trigger skip before update on own for each row execute function skip()`)
    const saves = await withOldSaves([
      postgresSaves(pool, 'chunks').of('own'),
      postgresSaves(pool, 'own').of('0'.repeat(32)),
    ])
    await t.rejects(cut(saves), /a trigger or a policy has skipped a save/)
    t.same(await marksOf(saves), ['old', 'old'])
    await pool.query('drop trigger skip on own')
    t.ok(await cut(saves, 'x'))
    t.same(await saves[1]!.read(), { state: [1, 'x'], mark: 'new' })
  })
})

async function checkMariadb(t: Test, uri: string) {
  const server = createPool(uri)
  await server.query(`create database ${database}`)
  for (const level of LEVELS)
    await t.test(level, async (t) => {
      const isUnusual = level === 'serializable'
      const pool = createPool({ uri, ...(isUnusual && { charset: 'latin1', flags: ['-FOUND_ROWS'] }) })
      t.teardown(() => pool.end())
      pool.pool.on('connection', (connection) => {
        connection.query(`set session transaction isolation level ${level}`)
        if (isUnusual) connection.query("set autocommit = 0, sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'")
      })
      const [chunks, players] = [
        mariadbSaves(pool, `${database}.chunks`),
        mariadbSaves(pool, `${database}.players`),
      ]
      const saves = await withOldSaves([chunks.of(level), players.of(level)])
      const unrelated = await freshSaves(chunks, players, 3)
      const login = await server.getConnection()
      await login.beginTransaction()
      await login.query(`update ${database}.players set mark = 'claimed' where id = '${level}'`)
      t.ok(await cut(unrelated), 'a locked row delays no other cut')
      const cutting = cut(saves)
      const probe = `select 1 from ${database}.chunks where id = '${level}' for update skip locked`
      await until(async () => ((await server.query(probe))[0] as []).length === 0)
      await login.commit().finally(() => login.release())
      t.same(
        [await cutting, await marksOf(saves)],
        [false, ['old', 'claimed']],
        'a login that commits meanwhile',
      )
      await checkCuts(t, chunks, players)
      if (isUnusual && uri === MARIADB_URL)
        await t.rejects(cut(unrelated, 'x'.repeat(6e6)), /raise max_allowed_packet/)
    })
  await server.query(`drop database ${database}`).finally(() => server.end())
}

t.test('MariaDB', { skip: withoutMaria }, (t) => checkMariadb(t, MARIADB_URL))
t.test('MySQL', { skip: withoutMysql }, async (t) => checkMariadb(t, await startMysql(t)))
