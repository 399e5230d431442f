/** A database may narrow a value on its way through a statement without an error, so each shape of statement gets large ones. */
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { type ArchivingSaveStores, mariadbSaves, postgresSaves } from '../../../src/index.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { startMysql, withoutMysql } from '../../backends/sql/private-databases.js'
import { until } from '../../until.js'
import { cut } from '../cuts.js'
import { playerIn } from '../earlier-saves.js'

const database = `silo_large_${process.pid}`
const OPTIONS = { keepEarlier: { most: 4 } }
/** Saves at a time, and the bytes of each. Small ones come first, because a prepared statement keeps the types of its parameters. */
const ROUNDS = [
  [16, 10],
  [1, 70_000],
  [4, 400_000],
  [6, 100_000],
  [16, 66_000],
  [1, 1_100_000],
] as const
/** More than a `mediumblob` holds, and than MariaDB's packets by default. */
const HUGE = [1, 17_000_000] as const

interface Place {
  open(table: string): ArchivingSaveStores
  query(sql: string): Promise<unknown>
}

async function checkRound(t: Test, { open, query }: Place, [count, bytes]: readonly [number, number]) {
  const stores = [open('chunks'), open('players')]
  const ids = Array.from({ length: count }, (_, index) => `${bytes}/${index}`)
  const saves = ids.flatMap((id) => stores.map((store) => store.of(id)))
  const textOf = (name: string) => `${'x'.repeat(bytes)}é😀${name}`
  const expect = async (name: string, stateOf: (index: number) => unknown) => {
    const found = await Promise.all(saves.map((save) => save.read()))
    const wrong = found.filter(
      (save, index) => JSON.stringify(save?.state) !== JSON.stringify(stateOf(index)),
    )
    t.equal(wrong.length, 0, `${name}: ${count} of ${bytes} bytes`)
  }
  const write = async (name: string, replaces: string | null, mark: string) => {
    const stateOf = (index: number) => textOf(name + index)
    await Promise.all(saves.map((save, index) => save.write({ state: stateOf(index), mark }, { replaces })))
    await expect(name, stateOf)
  }
  await write('first saves', null, 'first')
  await write('later saves', 'first', 'later')
  await write('saves under the same mark', 'later', 'later')
  for (const table of ['chunks', 'players'])
    await query(`update ${database}.${table} set mark = null where mark = 'later'`)
  await write('saves over rows without a mark', null, 'old')
  for (const name of ['cuts', 'repeated cuts']) {
    await Promise.all(ids.map((_, index) => cut(saves.slice(2 * index, 2 * index + 2), textOf(name))))
    await expect(name, (index) => [index % 2, textOf(name)])
  }

  const [store, state] = [stores[1]!, { minute: 0, name: textOf('earlier') }]
  await Promise.all(ids.map((id) => playerIn(store, `kept ${id}`)(0, true, { state })))
  const copies = await Promise.all(ids.map((id) => until(async () => (await store.earlier(`kept ${id}`))[0])))
  t.ok(
    copies.every((copy) => JSON.stringify(copy.state) === JSON.stringify(state)),
    `earlier saves: ${count} of ${bytes} bytes`,
  )
}

t.test('PostgreSQL', { skip: withoutPostgres }, async (t) => {
  const pool = new pg.Pool({ connectionString: SHARED_URL, max: 2 })
  await pool.query(`create schema ${database}`)
  t.teardown(() => pool.query(`drop schema ${database} cascade`).finally(() => pool.end()))
  const place: Place = {
    open: (table) => postgresSaves(pool, `${database}.${table}`, OPTIONS),
    query: (sql) => pool.query(sql),
  }
  for (const round of ROUNDS) await checkRound(t, place, round)
})

async function checkMariadb(t: Test, uri: string, rounds: readonly (readonly [number, number])[]) {
  // With so few connections, saves have to share their statements.
  const pool = createPool({ uri, connectionLimit: 2 })
  await pool.query(`create database ${database}`)
  const place: Place = {
    open: (table) => mariadbSaves(pool, `${database}.${table}`, OPTIONS),
    query: (sql) => pool.query(sql),
  }
  try {
    for (const round of rounds) await checkRound(t, place, round)
  } finally {
    await pool.query(`drop database ${database}`).finally(() => pool.end())
  }
}

t.test('MariaDB', { skip: withoutMaria }, (t) => checkMariadb(t, MARIADB_URL, ROUNDS))
t.test('MySQL', { skip: withoutMysql }, async (t) => checkMariadb(t, await startMysql(t), [...ROUNDS, HUGE]))
