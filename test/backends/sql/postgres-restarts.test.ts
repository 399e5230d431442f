import { inspect } from 'node:util'
import t from 'tap'
import { PostgresBackend } from '../../../src/postgres.js'
import { PrivatePostgres, withoutPostgresServer } from './private-postgres.js'
import { checkRestart, RETURNS } from './restarts.js'

const skip = withoutPostgresServer
const who = { clusterId: 'test', serverId: 'a', onNews: () => undefined }

for (const [how, statements] of Object.entries(RETURNS)) {
  t.test(`a PostgreSQL that is killed comes back ${how}`, { skip }, async (t) => {
    const server = await PrivatePostgres.start(t)
    await checkRestart(t, server, () => new PostgresBackend({ url: server.url }), statements)
  })
}

t.test('what is wrong with a PostgreSQL has an error that says what to do', { skip }, async (t) => {
  const server = await PrivatePostgres.start(t)
  const { port, url } = server
  const fails = async (code: string, given: string, message: RegExp, options = {}) => {
    const backend = new PostgresBackend({ url: given, ...options })
    const error = await backend.connect(who).then(
      () => t.fail(`no ${code}`),
      (error: Error) => error,
    )
    t.match(error, { code, message }, code)
    t.notMatch(inspect([error, backend], { depth: 9, showHidden: true }), /secret-word|wrong-word/)
  }
  await fails('BACKEND_LOGIN', `postgres://mesh:wrong-word@127.0.0.1:${port}/postgres`, /password/)
  await fails('BACKEND_LOGIN', url, /password/, { password: 'wrong-word' })
  await fails('BACKEND_REFUSED', url.replace(/postgres$/, 'nowhere'), /Create it/)
  await fails('BACKEND_TLS', `${url}?sslmode=require`, /ssl/)
  await server.run("create role guest login password 'secret-word'")
  // Before version 15 everybody may create tables there.
  await server.run('revoke create on schema public from public')
  const guest = url.replace('mesh:', 'guest:')
  await fails('BACKEND_PERMISSION', guest, /create tables/)
  await server.run('create table other_version (a int); create table third_pieces (a int)')
  await fails('BACKEND_SCHEMA', url, /prefix/, { prefix: 'other' })
  await fails('BACKEND_SCHEMA', url, /prefix/, { prefix: 'third' })
  const session = await new PostgresBackend({ url }).connect(who)
  t.notMatch(inspect(session, { depth: 9, showHidden: true }), /secret-word/)
  await session.cells.offer([{ partition: '', replica: 'a@1', from: 0, to: 1, bytes: Buffer.of(1) }])
  await server.run('alter database postgres set default_transaction_read_only = on')
  await fails('BACKEND_READ_ONLY', url, /primary|default_transaction/)
  await session.close()
})

t.test(
  'a newer schema is refused, and a server without the right to create tables uses them',
  { skip },
  async (t) => {
    const server = await PrivatePostgres.start(t)
    const { url } = server
    await (await new PostgresBackend({ url }).connect(who)).close()
    await server.run(`create role guest login password 'secret-word';
    grant select, insert, update, delete on all tables in schema public to guest`)
    const guest = await new PostgresBackend({ url: url.replace('mesh:', 'guest:') }).connect(who)
    t.ok(await guest.cells.offer([{ partition: '', replica: 'a@1', from: 0, to: 1, bytes: Buffer.of(1) }]))
    await guest.messages.send([{ to: 'a', bytes: Buffer.of(1) }])
    t.equal((await guest.messages.receive()).length, 1)
    await guest.close()
    await server.run('update silo_version set version = 1000')
    await t.rejects(new PostgresBackend({ url }).connect(who), { code: 'BACKEND_SCHEMA', message: /newer/ })
  },
)
