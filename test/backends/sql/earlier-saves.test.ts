import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { mariadbSaves, postgresSaves } from '../../../src/index.js'
import { checkEarlierSaves, playerIn } from '../../game-files/stores/earlier-saves.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from './mariadb-server.js'
import { SHARED_URL, withoutPostgres } from './postgres-server.js'

const schema = `silo_earlier_${process.pid}`
const table = `${schema}.saves`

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
