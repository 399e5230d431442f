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
