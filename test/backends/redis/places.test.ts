import { readFile, writeFile } from 'node:fs/promises'
import { connect } from 'node:net'
import { createServer } from 'node:tls'
import { Redis } from 'ioredis'
import t, { type Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { RedisBackend } from '../../../src/redis.js'
import { until } from '../../until.js'
import { certificateFor, listening, outcomeOf, proxyWithoutServer, WHO, warningsOf } from '../tls.js'
import { PrivateRedis, withoutRedisServer as skip } from './private-redis.js'

const piece = { partition: '', replica: 'b@1', from: 0, to: 1, bytes: Buffer.of(1) }

function clientOf(t: Test, url: string): Redis {
  const client = new Redis(url).on('error', () => undefined)
  t.teardown(() => client.disconnect())
  return client
}

async function listenerAt(t: Test, url: string, serverId: string) {
  const news: unknown[] = []
  const session = await new RedisBackend({ url }).connect({
    ...WHO,
    serverId,
    onNews: (what) => news.push(what),
  })
  t.teardown(() => session.close())
  await session.cells.positions('')
  return { news, session }
}

t.test('two databases are two stores', { skip }, async (t) => {
  const { url } = await PrivateRedis.start(t)
  const live = await listenerAt(t, `${url}/0`, 'a')
  const [writer, reader] = [await listenerAt(t, `${url}/1`, 'b'), await listenerAt(t, `${url}?db=1`, 'c')]
  await writer.session.cells.offer([piece])
  await until(() => reader.news.length !== 0)
  t.same(await live.session.cells.positions(''), [])
  t.same(live.news, [], 'a piece wakes no server of another database')
})

t.test('a database is the one that the URL names, unless the data is in database 0', { skip }, async (t) => {
  const { url } = await PrivateRedis.start(t, ['--databases', '4'])
  const admin = clientOf(t, url)
  t.equal(await outcomeOf(new RedisBackend({ url: `${url}/20` })), 'BACKEND_REFUSED')
  t.same(await warningsOf(new RedisBackend({ url: `${url}/3/` })), [])
  t.equal(await admin.dbsize(), 0)
  await (await listenerAt(t, url, 'b')).session.cells.offer([piece])
  t.same(await warningsOf(new RedisBackend({ url: `${url}/3` })), [])
  const backends = ['/20', '/3/', '?db=3'].map((end) => new RedisBackend({ url: url + end }))
  for (const backend of backends) t.match(await warningsOf(backend), [/data in database 0/])
  await admin.flushdb()
  for (const backend of backends)
    t.match(await warningsOf(backend), [/data in database 0/], 'also after a loss')
})

t.test('a hosted Redis: routed by name, with volatile eviction and no CONFIG', { skip }, async (t) => {
  const eviction = ['--maxmemory', '100mb', '--maxmemory-policy', 'volatile-lru']
  const redis = await PrivateRedis.start(t, [...eviction, '--rename-command', 'CONFIG', ''])
  const { ca, key } = certificateFor(t, 'DNS:localhost')
  const router = createServer({ cert: ca, key }, (socket) => {
    if ((socket as { servername?: unknown }).servername !== 'localhost') return void socket.destroy()
    const inner = connect(redis.port, '127.0.0.1')
    for (const each of [socket, inner]) each.on('error', () => undefined)
    socket.pipe(inner).pipe(socket)
  })
  const url = `rediss://localhost:${await listening(t, router)}?family=4`
  const session = await new RedisBackend({ url, options: { tls: { ca } } }).connect(WHO)
  const admin = clientOf(t, redis.url)
  const infos = async () => Number(/cmdstat_info:calls=(\d+)/.exec(await admin.info('commandstats'))![1])
  const before = await infos()
  t.equal(await session.keys.append({ after: 0, commands: [Buffer.of(1)] }), 1)
  await session.keys.read({ from: 1, maxBytes: 1 })
  await session.keys.truncate(2)
  t.equal(await infos(), before + 1, 'no script calls INFO')
  await session.close()
  t.equal(
    await outcomeOf(new RedisBackend({ url: `rediss://127.0.0.1:${await proxyWithoutServer(t)}` })),
    'away',
  )
})

t.test('sentinels and their master are reached over TLS', { skip }, async (t) => {
  const { ca, certFile, keyFile } = certificateFor(t, 'IP:127.0.0.1')
  const files = ['--tls-cert-file', certFile, '--tls-key-file', keyFile, '--tls-ca-cert-file', certFile]
  const [masterPort, port] = [await freePort(), await freePort()]
  const secure = (own: number) => ['--tls-port', String(own), ...files, '--tls-auth-clients', 'no']
  await PrivateRedis.start(t, secure(masterPort))
  const config = `${t.testdir()}/sentinel.conf`
  await writeFile(config, `sentinel monitor main 127.0.0.1 ${masterPort} 1\n`)
  await PrivateRedis.startWith(t, config, ['--sentinel', ...secure(port), '--tls-replication', 'yes'])
  const options = { sentinels: [{ host: '127.0.0.1', port }], name: 'main' }
  t.equal(await outcomeOf(new RedisBackend({ options: { ...options, tls: { ca } } })), 'connects')
  t.equal(await outcomeOf(new RedisBackend({ url: 'rediss://127.0.0.1:1', options })), 'BACKEND_TLS')
})

t.test('the user of the guide can run every call, and no command on all keys', { skip }, async (t) => {
  const { url } = await PrivateRedis.start(t)
  const admin = clientOf(t, url)
  const guide = await readFile(new URL('../../../../docs/guide/backends.md', import.meta.url), 'utf8')
  const rights = /^ACL SETUSER silo on >… (.*)$/m.exec(guide)![1]!.split(' ')
  await admin.call('ACL', 'SETUSER', 'silo', 'on', '>word', ...rights)
  const { session } = await listenerAt(t, `${url.replace('//', '//silo:word@')}/2/`, 'a')
  const { cells, keys, messages } = session
  for (const to of [1, 2]) await cells.offer([{ ...piece, to }])
  t.equal((await cells.positions('')).length, 1)
  await cells.read({ partition: '', replica: 'b@1', after: 0, maxBytes: 1 })
  await cells.forget('', 'b@1')
  await keys.append({ after: 0, commands: [piece.bytes] })
  await keys.truncate(2)
  await messages.send([{ to: 'a', bytes: piece.bytes }])
  t.equal((await messages.receive()).length, 1)
  for (const command of [
    'FLUSHALL',
    'SWAPDB 0 1',
    'KEYS *',
    'SCRIPT FLUSH',
    'CLIENT PAUSE 1',
    'CONFIG GET *',
  ])
    t.not(await admin.call('ACL', 'DRYRUN', 'silo', ...command.split(' ')), 'OK', command)
})
