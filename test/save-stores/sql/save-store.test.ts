import { createPool } from 'mysql2'
import pg, { type PoolConfig } from 'pg'
import t from 'tap'
import { onMariadb, onPostgres } from '../../../docs/examples/sql-store.js'
import { type ManagedSaveStores, type MeshNode, mariadbSaves, postgresSaves } from '../../../src/index.js'
import { saveStoreConformance } from '../../../src/testing.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { defineIn } from '../../define-in.js'
import { LoopbackMesh } from '../../node/loopback-mesh.js'
import { Bag, type Items } from '../../saves/carrier.js'
import { SAVED_BY_HAND } from '../../saves/player.js'

const program = new URL('../store-process.js', import.meta.url)
const schema = `silo_saves_${process.pid}`
const FIRST = { replaces: null }
const manage = ({ managed }: { managed: ManagedSaveStores }) => managed

const POSTGRES_POOLS: Record<string, PoolConfig & { binary?: boolean }> = {
  'a plain pool': {},
  'a pool with unusual settings': {
    binary: true,
    types: { getTypeParser: () => () => 'parsed by the game' },
    options:
      '-c default_transaction_isolation=serializable -c synchronous_commit=off -c standard_conforming_strings=off',
  },
}

for (const [name, settings] of Object.entries(POSTGRES_POOLS))
  t.test(`PostgreSQL with ${name}`, { skip: withoutPostgres }, async (t) => {
    const postgres = { connectionString: SHARED_URL, ...settings }
    const table = `${schema}.order`
    const create = async () => {
      const pool = new pg.Pool(postgres)
      await pool.query(`create schema ${schema}`)
      return {
        managed: postgresSaves(pool, table),
        of: (id: string) => postgresSaves(pool, table).of(id),
        place: JSON.stringify({ postgres, table }),
        close: () => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()),
      }
    }
    saveStoreConformance(defineIn(t), create, { manage, ...(!settings.types && { program }) })
  })

t.test('PostgreSQL in LATIN1', { skip: withoutPostgres }, async (t) => {
  const server = new pg.Pool({ connectionString: SHARED_URL })
  await server.query(`create database ${schema} encoding 'LATIN1' locale 'C' template template0`)
  const pool = new pg.Pool({ connectionString: new URL(`/${schema}`, SHARED_URL).href })
  t.teardown(async () => {
    await pool.end()
    await server.query(`drop database ${schema}`).finally(() => server.end())
  })
  const create = () => ({
    managed: postgresSaves(pool, 'saves'),
    of: (id: string) => postgresSaves(pool, 'saves').of(id),
    close: () => pool.query('drop table saves'),
  })
  saveStoreConformance(defineIn(t), create, { manage })
  t.test('an id that the encoding has is stored as it is, also beside a mark that it lacks', async (t) => {
    await create().of('Jörg').write({ state: 1, mark: '界' }, FIRST)
    t.strictSame((await pool.query('select id from saves')).rows, [{ id: 'Jörg' }])
  })
})

const UNUSUAL_SESSION = "set autocommit = 0, sql_mode = 'ANSI,NO_BACKSLASH_ESCAPES'"
const MARIADB_POOLS = {
  'a plain pool': undefined,
  'a pool with unusual settings': {
    charset: 'latin1',
    flags: ['-FOUND_ROWS'],
    namedPlaceholders: true,
    nestTables: true,
    typeCast: () => 'cast by the game',
  },
  'one connection that casts nothing': { connectionLimit: 1, typeCast: false, rowsAsArray: true },
}

for (const [name, settings] of Object.entries(MARIADB_POOLS))
  t.test(`MariaDB with ${name}`, { skip: withoutMaria }, async (t) => {
    const mariadb = { uri: MARIADB_URL, ...settings }
    const table = `${schema}.order`
    const create = async () => {
      const pool = createPool(mariadb)
      if (settings) pool.on('connection', (connection) => connection.query(UNUSUAL_SESSION))
      const promised = pool.promise()
      await promised.query(`create database ${schema} character set latin1`)
      return {
        managed: mariadbSaves(pool, table),
        of: (id: string) => mariadbSaves(pool, table).of(id),
        place: JSON.stringify({ mariadb, table }),
        close: () => promised.query(`drop database ${schema}`).finally(() => promised.end()),
      }
    }
    saveStoreConformance(defineIn(t), create, { manage, ...(!settings && { program }) })
    t.test('a save can be written back unchanged', async (t) => {
      const { close, of } = await create()
      t.teardown(close)
      const save = { state: 'é😀', mark: 'first' }
      for (const replaces of [null, 'first', 'first', 'first']) {
        await of('steve').write(save, { replaces })
        t.same(await of('steve').read(), save)
      }
    })
  })

t.test('a wrong pool or table name is refused at once', async (t) => {
  const [postgres, mariadb] = [
    new pg.Pool({ connectionString: SHARED_URL }),
    createPool(MARIADB_URL).promise(),
  ]
  t.teardown(() => Promise.all([postgres.end(), mariadb.end()]))
  t.throws(() => postgresSaves(mariadb as never, 'saves'), /a Pool of the package pg/)
  t.throws(() => mariadbSaves(postgres as never, 'saves'), /the package mysql2/)
  for (const table of [undefined, '', 'Saves', 'my "saves"', 'a.b.c', 'a'.repeat(64)])
    t.throws(() => postgresSaves(postgres, table as string), /must name a table/)
})

t.test(
  'MariaDB with an unsuitable table, edited rows and an oversized save',
  { skip: withoutMaria },
  async (t) => {
    const server = createPool(MARIADB_URL).promise()
    await server.query(`create database ${schema}`)
    const { players, pool } = onMariadb(new URL(`/${schema}`, MARIADB_URL).href)
    t.teardown(() =>
      server.query(`drop database ${schema}`).finally(() => Promise.all([server.end(), pool.end()])),
    )
    const steve = players.of('steve')
    await pool.query('create table player_saves (id varchar(99) primary key, state text, mark text)')
    await pool.query("insert into player_saves values ('steve', '1', null), ('alex', '{', 'first')")
    await t.rejects(steve.read(), /no column id of type varbinary/)
    await pool.query(
      'alter table player_saves modify id varbinary(765), modify state longblob, modify mark blob',
    )
    t.same(await steve.read(), { state: 1, mark: null })
    await steve.write({ state: 2, mark: 'first' }, FIRST)
    await t.rejects(players.of('alex').read(), { code: 'SAVE_DAMAGED' })

    const [limits] = await pool.query('select @@max_allowed_packet as bytes')
    const state = 'x'.repeat((limits as { bytes: number }[])[0]!.bytes)
    await t.rejects(steve.write({ state, mark: 'second' }, { replaces: 'first' }), /raise max_allowed_packet/)
    t.same(await steve.read(), { state: 2, mark: 'first' })
  },
)

t.test('sessions on the table of earlier manuals', { skip: withoutPostgres }, async (t) => {
  const url = new URL(SHARED_URL)
  url.searchParams.set('options', `-c search_path=${schema}`)
  const { players, pool } = onPostgres(url.href)
  await pool.query(`create schema ${schema};
    create table player_saves (id text primary key, state text not null, mark text);
    insert into player_saves values ('steve', '{"minecraft:diamond":64}', null), ('alex', '{', 'first')`)
  t.teardown(() => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()))
  await t.rejects(players.of('alex').read(), { code: 'SAVE_DAMAGED' })
  const mesh = new LoopbackMesh(t)
  const hub = await mesh.start('hub', { found: true })
  const game = await mesh.start('game', { peers: [hub.address] })
  await game.ready
  const login = async (node: MeshNode, callbackTimeoutMs = 60_000) => {
    const bag = new Bag()
    const session = await node.saves.open<Items>(
      { player: 'steve' },
      {
        ...players.of('steve'),
        inventory: bag,
        apply: (saved) => Object.assign(bag.items, saved),
        snapshot: () => bag.items,
        ...SAVED_BY_HAND,
        callbackTimeoutMs,
        timeoutMs: 120_000,
      },
    )
    return { bag, session }
  }

  const first = await login(game, 3_000)
  first.session.storage('vault').insert('diamond', 10)
  const blocker = await pool.connect()
  await blocker.query("begin; select from player_saves where id = 'steve' for update")
  await t.rejects(first.session.save(), { code: 'SAVE_WRITE_STALLED' })
  first.session.storage('vault').insert('diamond', 5)
  await blocker.query('rollback')
  blocker.release()
  const second = await login(hub)
  t.same(second.bag.items, { 'minecraft:diamond': 49 })
  t.equal(await hub.storage('vault').read('diamond', { level: 'STRONG' }), 15n)
  await second.session.close()
})
