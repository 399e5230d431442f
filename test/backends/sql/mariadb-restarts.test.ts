import { inspect } from 'node:util'
import t, { type Test } from 'tap'
import { MariaBackend } from '../../../src/mariadb.js'
import { PrivateMaria, withoutMariaServer } from './private-mariadb.js'
import { checkRestart, RETURNS } from './restarts.js'

const skip = withoutMariaServer
const who = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
const piece = { partition: '', replica: 'a@1', from: 0, to: 1, bytes: Buffer.of(1) }

t.test('a MariaDB that is killed, and what is wrong with one', { skip }, async (t) => {
  const server = await PrivateMaria.start(t)
  for (const [how, statements] of Object.entries(RETURNS)) {
    await t.test(`it comes back ${how}`, async (t) => {
      await server.run('drop database mesh; create database mesh')
      await checkRestart(t, server, () => new MariaBackend({ url: server.url }), statements)
    })
  }
  await server.run('drop database mesh; create database mesh')
  await t.test('an error says what to do', (t) => checkErrors(t, server))
  await t.test('a frozen one is away', async (t) => {
    await server.run('drop database mesh; create database mesh')
    const session = await new MariaBackend({ url: server.url }).connect(who)
    await server.freeze()
    const answer = session.cells.positions('').then(
      () => 'answered',
      () => 'failed',
    )
    await session.close()
    t.equal(await answer, 'failed', 'what was under way ends with the session')
    await server.goOn()
  })
})

async function checkErrors(t: Test, server: PrivateMaria): Promise<void> {
  const { url } = server
  const fails = async (code: string, given: string, message: RegExp, options = {}) => {
    const backend = new MariaBackend({ url: given, ...options })
    const error = await backend.connect(who).then(
      () => t.fail(`no ${code}`),
      (error: Error) => error,
    )
    t.match(error, { code, message }, code)
    t.notMatch(inspect([error, backend], { depth: 9, showHidden: true }), /secret-word|wrong-word/)
  }
  await fails('BACKEND_LOGIN', url.replace('secret', 'wrong'), /password/)
  await fails('BACKEND_LOGIN', url, /password/, { password: 'wrong-word' })
  await fails('BACKEND_REFUSED', url.replace(/mesh$/, ''), /URL/)
  await fails('BACKEND_PERMISSION', url.replace(/mesh$/, 'mysql'), /[Gg]rant/)
  await fails('BACKEND_TLS', url, /ssl/, { options: { ssl: {} } })
  await server.run("grant select, insert, update, delete on mesh.* to guest@'%' identified by 'secret-word'")
  const guest = url.replace('mesh:', 'guest:')
  await fails('BACKEND_PERMISSION', guest, /create the tables/)
  await server.run('create table other_version (a int); create table third_pieces (a int)')
  await fails('BACKEND_SCHEMA', url, /prefix/, { prefix: 'other' })
  await fails('BACKEND_SCHEMA', url, /prefix/, { prefix: 'third' })
  const session = await new MariaBackend({ url }).connect(who)
  t.notMatch(inspect(session, { depth: 9, showHidden: true }), /secret-word/)
  const limited = await new MariaBackend({ url: guest }).connect(who)
  t.ok(await limited.cells.offer([piece]), 'who may not create tables can use them')
  await server.run('set global read_only = on')
  await t.rejects(session.cells.offer([{ ...piece, from: 1, to: 2 }]), { code: 'BACKEND_READ_ONLY' })
  await fails('BACKEND_READ_ONLY', url, /primary/)
  await server.run('set global read_only = off; update silo_version set version = 1000')
  await fails('BACKEND_SCHEMA', url, /newer/)
  await Promise.all([session.close(), limited.close()])
}
