import { chownSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import t, { type Test } from 'tap'
import type { Backend } from '../../../src/index.js'
import { MariaBackend } from '../../../src/mariadb.js'
import { userInsteadOfRoot } from '../../../src/platform/server-program.js'
import { PostgresBackend } from '../../../src/postgres.js'
import { until } from '../../until.js'
import { certificateFor, outcomeOf, proxyWithoutServer, WHO, warningsOf } from '../tls.js'
import { PrivateMaria, withoutMariaServer } from './private-mariadb.js'
import { PrivatePostgres, withoutPostgresServer } from './private-postgres.js'

const pieceOf = (replica: string, partition = '') => ({
  partition,
  replica,
  from: 0,
  to: 1,
  bytes: Buffer.of(1),
})

/** Three servers use the database at once, and again after a pause. */
async function checkBusyServers(t: Test, open: () => Backend): Promise<void> {
  let news = 0
  const who = (serverId: string) => ({ clusterId: 'busy', serverId, onNews: () => news++ })
  const sessions = await Promise.all(['a', 'b', 'c'].map((serverId) => open().connect(who(serverId))))
  const partition = 'world:世界😀'
  await Promise.all(
    sessions.flatMap(({ cells, messages }, server) =>
      [0, 1, 2, 3, 4, 5].flatMap((number) => [
        cells.offer([pieceOf(`s${server}@${number}`, partition)]),
        messages.send([{ to: 'a', bytes: Buffer.of(number) }]),
      ]),
    ),
  )
  await delay(1_500)
  t.equal((await sessions[2]!.cells.positions(partition)).length, 18)
  t.equal((await sessions[0]!.messages.receive()).length, 18)
  t.ok(news > 0)
  await Promise.all(sessions.map((session) => session.close()))
}

t.test('a shared PostgreSQL', { skip: withoutPostgresServer }, async (t) => {
  const server = await PrivatePostgres.start(t)
  const at = (query: string, options = {}) => new PostgresBackend({ url: server.url + query, options })

  await t.test('with three connections and unusual defaults', async (t) => {
    await server.run(`create role few login password 'secret-word' connection limit 3;
      create schema few authorization few;
      alter role few set idle_session_timeout = 1000; alter role few set lock_timeout = 1;
      alter role few set default_transaction_isolation = serializable`)
    await checkBusyServers(t, () => new PostgresBackend({ url: server.url.replace('mesh:', 'few:') }))
  })

  await t.test('a schema is the one that the URL names, unless the data is elsewhere', async (t) => {
    t.equal(await outcomeOf(at('?currentSchema=absent')), 'BACKEND_REFUSED')
    await server.run('create schema "My game"')
    t.same(await warningsOf(at('?currentSchema=My%20game')), [])
    await t.resolves(server.run('select from "My game".silo_positions'))
    const session = await at('').connect(WHO)
    await session.cells.offer([pieceOf('a@1')])
    await session.close()
    t.match(await warningsOf(at('?currentSchema=My%20game')), [/data in the default schema/])
  })

  await t.test('TLS', async (t) => {
    const { ca, certFile, keyFile } = certificateFor(t, 'IP:127.0.0.1')
    const owner = await userInsteadOfRoot('postgres')
    if (owner) chownSync(keyFile, owner.uid, owner.gid)
    for (const setting of [`ssl_cert_file = '${certFile}'`, `ssl_key_file = '${keyFile}'`, 'ssl = on'])
      await server.run(`alter system set ${setting}`)
    await server.run('select pg_reload_conf()')
    await until(async () => await outcomeOf(at('?sslmode=no-verify')), { is: 'connects' })
    t.equal(await outcomeOf(at('?sslmode=verify-full', { ssl: { ca } })), 'connects')
    t.equal(await outcomeOf(at(`?sslmode=require&sslrootcert=${certFile}`)), 'connects')
    t.equal(await outcomeOf(at('?sslmode=require')), 'BACKEND_TLS')
    t.equal(await outcomeOf(at('?sslmode=require&host=localhost', { ssl: { ca } })), 'BACKEND_TLS')
    const url = `postgres://mesh@127.0.0.1:${await proxyWithoutServer(t, 'S')}/postgres?sslmode=require`
    t.equal(await outcomeOf(new PostgresBackend({ url })), 'away')
  })
})

t.test('a shared MariaDB', { skip: withoutMariaServer }, async (t) => {
  const { ca, certFile, keyFile } = certificateFor(t, 'IP:127.0.0.1')
  const server = await PrivateMaria.start(t, [`--ssl-cert=${certFile}`, `--ssl-key=${keyFile}`])
  const at = (query: string, options = {}) => new MariaBackend({ url: server.url + query, options })

  await t.test('TLS', async (t) => {
    t.equal(await outcomeOf(at('?useSSL=true')), 'BACKEND_TLS')
    t.equal(await outcomeOf(at('?useSSL=true', { ssl: { ca } })), 'connects')
    t.equal(await outcomeOf(at('?host=localhost', { ssl: { ca } })), 'BACKEND_TLS', 'another name')
    t.equal(await outcomeOf(at('?host=localhost&sslMode=verify-ca', { ssl: { ca } })), 'connects')
    t.equal(await outcomeOf(at('?sslMode=trust')), 'connects')
    const url = `mariadb://mesh@127.0.0.1:${await proxyWithoutServer(t)}/mesh?ssl=true`
    t.equal(await outcomeOf(new MariaBackend({ url })), 'away')
  })

  await t.test('with three connections and unusual defaults', async (t) => {
    await server.run(`grant all on mesh.* to few@'%' identified by 'secret-word' with max_user_connections 3;
      set global autocommit = 0, global sql_select_limit = 2, global sql_safe_updates = 1, global max_join_size = 1,
        global completion_type = 'RELEASE', global wait_timeout = 1, global init_connect = 'set names latin1'`)
    await checkBusyServers(t, () => new MariaBackend({ url: server.url.replace('mesh:', 'few:') }))
  })
})
