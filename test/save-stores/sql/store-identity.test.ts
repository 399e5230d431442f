import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t from 'tap'
import { isStoreIdentity } from '../../../src/base/model/store-identity.js'
import { mariadbSaves, postgresSaves } from '../../../src/index.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import { identityOf, raceForIdentity } from '../identity.js'

const name = `silo_identity_${process.pid}`
const table = `${name}.saves`
const asUser = (url: string) => Object.assign(new URL(url), { username: name, password: '' }).href

t.test(
  'a table of PostgreSQL has an identity where its rights allow one',
  { skip: withoutPostgres },
  async (t) => {
    const owner = new pg.Pool({ connectionString: SHARED_URL })
    await owner.query(
      `create schema ${name}; create role ${name} login; grant usage on schema ${name} to ${name}`,
    )
    const limited = new pg.Client({ connectionString: asUser(SHARED_URL) })
    await limited.connect()
    t.teardown(async () => {
      await limited.end()
      await owner.query(`drop schema ${name} cascade; drop role ${name}`).finally(() => owner.end())
    })
    await postgresSaves(owner, table).of('steve').read()
    await owner.query(`grant select, insert, update on ${table} to ${name}`)
    await limited.query(`set search_path = public, ${name}; begin`)
    t.equal(await identityOf(postgresSaves(limited, 'saves')), undefined)
    t.equal((await limited.query('commit')).command, 'COMMIT', "the game's transaction has survived")

    const [identity, ...others] = await raceForIdentity(() => postgresSaves(owner, table, { create: false }))
    t.ok(isStoreIdentity(identity))
    t.same(others, [])
    t.equal(await identityOf(postgresSaves(limited, 'saves')), identity, 'every role may read it')
    t.not(await identityOf(postgresSaves(owner, `${name}.chunks`)), identity)
    t.equal(await identityOf(postgresSaves(owner, `${name}.${'a'.repeat(63)}`)), undefined)

    await owner.query(`delete from ${table}_silo_store`)
    t.equal(await identityOf(postgresSaves(limited, 'saves')), undefined)
    await owner.query(`grant insert on ${table}_silo_store to ${name}`)
    t.ok(isStoreIdentity(await identityOf(postgresSaves(limited, 'saves'))), 'an empty table is filled')
  },
)

t.test('a table of MariaDB has an identity where its rights allow one', { skip: withoutMaria }, async (t) => {
  const root = createPool(MARIADB_URL)
  await root.query(`create database ${name}`)
  await root.query(`create user ${name}`)
  const limited = createPool(asUser(MARIADB_URL))
  t.teardown(async () => {
    await limited.end()
    await root.query(`drop user ${name}`)
    await root.query(`drop database ${name}`).finally(() => root.end())
  })
  await mariadbSaves(root, table).of('steve').read()
  await root.query(`grant select, insert, update on ${table} to ${name}`)
  t.equal(await identityOf(mariadbSaves(limited, table)), undefined)

  const [identity, ...others] = await raceForIdentity(() => mariadbSaves(root, table, { create: false }))
  t.ok(isStoreIdentity(identity))
  t.same(others, [])
  t.not(await identityOf(mariadbSaves(root, `${name}.chunks`)), identity)
  await root.query(`grant select on ${table}_silo_store to ${name}`)
  t.equal(await identityOf(mariadbSaves(limited, table)), identity)
})
