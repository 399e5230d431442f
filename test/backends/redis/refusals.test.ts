import { execFileSync } from 'node:child_process'
import { readFile } from 'node:fs/promises'
import { inspect } from 'node:util'
import { Redis } from 'ioredis'
import t, { type Test } from 'tap'
import { runScript } from '../../../src/backends/redis/redis-client.js'
import { connectRedis } from '../../../src/backends/redis/redis-connection.js'
import { redisPlace } from '../../../src/backends/redis/redis-place.js'
import { FORGET } from '../../../src/backends/redis/redis-scripts.js'
import {
  BackendLoginError,
  BackendPermissionError,
  BackendReadOnlyError,
  BackendRefusedError,
  BackendSchemaError,
  BackendTlsError,
  ConfigError,
  InvalidArgumentError,
  MeshNode,
} from '../../../src/index.js'
import { freePort } from '../../../src/platform/free-port.js'
import { RedisBackend, type RedisBackendOptions } from '../../../src/redis.js'
import { PrivateRedis, withoutRedisServer } from './private-redis.js'

const SECRET = 'secret-word'
const SERVER = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
const skip = withoutRedisServer

async function connects(options: RedisBackendOptions): Promise<void> {
  await (await new RedisBackend(options).connect(SERVER)).close()
}

/** Each reason has its own class, and none of the errors shows a password. */
async function refuses(
  t: Test,
  options: RedisBackendOptions,
  Class: unknown,
  message: RegExp,
): Promise<void> {
  const error: unknown = await connects(options).catch((error: unknown) => error)
  t.equal((error as Error).constructor, Class, inspect(error))
  t.match(error, { message })
  t.notOk(inspect(error, { depth: 9, showHidden: true }).includes(SECRET))
}

t.test('keys of a newer format, or of another program, are left alone', { skip }, async (t) => {
  const { url } = await PrivateRedis.start(t)
  const admin = new Redis(url)
  t.teardown(() => admin.disconnect())
  const key = 'silo:{test}:format'
  await connects({ url })
  t.equal(await admin.get(key), '1')
  await admin.set(key, '2')
  await refuses(t, { url }, BackendSchemaError, /format version 2, .* knows 1: install a newer one/)
  const node = { clusterId: 'test', serverId: 'a', secret: new Uint8Array(32) }
  await t.rejects(MeshNode.start({ ...node, backend: new RedisBackend({ url }) }), BackendSchemaError)
  t.same([await admin.keys('*'), await admin.get(key)], [[key], '2'])
  await admin.multi().del(key).rpush(key, '1').exec()
  await refuses(t, { url }, BackendSchemaError, /another program/)
})

t.test('a Redis that would lose items, or takes none', { skip }, async (t) => {
  const redis = await PrivateRedis.start(t, ['--maxmemory', '100mb', '--maxmemory-policy', 'allkeys-lru'])
  const { url } = redis
  await refuses(t, { url }, BackendRefusedError, /set it to noeviction/)
  const backend = new RedisBackend({ url })
  const node = { clusterId: 'test', serverId: 'a', secret: new Uint8Array(32), backend }
  await t.rejects(MeshNode.start(node), BackendRefusedError, 'a server does not start with it')
  const admin = new Redis(url)
  t.teardown(() => admin.disconnect())
  await admin.config('SET', 'maxmemory-policy', 'noeviction')
  await connects({ url })
  const replica = await PrivateRedis.start(t, ['--replicaof', '127.0.0.1', String(redis.port)])
  await refuses(t, { url: replica.url }, BackendReadOnlyError, /a replica: give the URL of its master/)
  const started = await MeshNode.start({ ...node, backend: new RedisBackend({ url: replica.url }) })
  t.match(started.status().backend, { connected: false, problem: /replica/ }, 'a failover may be under way')
  await started.stop()
  await admin.config('SET', 'min-replicas-to-write', '5')
  const { cells } = await new RedisBackend({ url }).connect(SERVER)
  const piece = { partition: '', replica: 'a@1', from: 0, to: 1, bytes: Uint8Array.of(1) }
  await t.rejects(cells.offer([piece]), BackendReadOnlyError)
  await t.rejects(connects({ url: 'redis://127.0.0.1:1' }), /ECONNREFUSED/)
})

t.test('users: who they are, and what they may do', { skip }, async (t) => {
  const { url } = await PrivateRedis.start(t)
  const admin = new Redis(url)
  t.teardown(() => admin.disconnect())
  const user = (name: string, ...rights: string[]) =>
    admin.call('ACL', 'SETUSER', name, 'on', `>${SECRET}`, ...rights)
  // The rights that docs/guide/backends.md lists.
  const guide = await readFile(new URL('../../../../docs/guide/backends.md', import.meta.url), 'utf8')
  const listed = /^ACL SETUSER silo on >… (.*)$/m.exec(guide)![1]!.split(' ')
  await user('silo', ...listed)
  await user('scriptless', ...listed, '-@scripting')
  await user('elsewhere', 'resetkeys', '~other:*', ...listed.filter((right) => !right.startsWith('~')))
  await user('deaf', ...listed.filter((right) => !right.startsWith('&')), 'resetchannels')
  const as = (name: string) => ({ url: url.replace('//', `//${name}@`), password: SECRET })
  const node = await MeshNode.start({
    clusterId: 'test',
    serverId: 'a',
    secret: new Uint8Array(32),
    backend: new RedisBackend(as('silo')),
  })
  await node.locks.executeAtomic('key', async () => undefined)
  await node.storage('vault').deposit('stone', 1).durable
  await node.stop()
  for (const name of ['scriptless', 'elsewhere', 'deaf'])
    await refuses(t, as(name), BackendPermissionError, /docs\/guide\/backends\.md/)
  await refuses(
    t,
    { ...as('silo'), password: `${SECRET}-not` },
    BackendLoginError,
    /user name or the password/,
  )
  await refuses(t, as('nobody'), BackendLoginError, /user name or the password/)
  await admin.call('ACL', 'SETUSER', 'default', 'off')
  await refuses(t, { url }, BackendLoginError, /user name or the password/)
})

t.test('TLS: an authority that is not trusted, and a port without it', { skip }, async (t) => {
  const port = await freePort()
  const [key, cert] = ['key.pem', 'cert.pem'].map((name) => `${t.testdir()}/${name}`) as [string, string]
  const made = ['-newkey', 'rsa:2048', '-nodes', '-keyout', key, '-out', cert, '-days', '2']
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync('openssl', ['req', '-x509', ...made, ...subject], { stdio: 'ignore' })
  const files = ['--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no']
  const plain = await PrivateRedis.start(t, ['--tls-port', String(port), ...files])
  const url = `rediss://127.0.0.1:${port}`
  await connects({ url, options: { tls: { ca: await readFile(cert) } } })
  await refuses(t, { url }, BackendTlsError, /tls\.ca has the authority/)
  await refuses(t, { url: plain.url.replace('redis:', 'rediss:') }, Error, /does not use TLS on this port/)
  await t.rejects(connects({ url: `redis://127.0.0.1:${port}` }))
})

t.test('what a RedisBackend does not take', { skip }, async (t) => {
  t.throws(() => new RedisBackend({ host: 'x' } as never), InvalidArgumentError)
  for (const wrong of [
    { url: 'http://x' },
    { url: `redis://:${SECRET}@x:y` },
    { url: [] },
    { prefix: 'a{b}' },
  ])
    t.throws(() => new RedisBackend(wrong), ConfigError)
  const { url } = await PrivateRedis.start(t)
  const { client, listener } = await connectRedis(redisPlace([url], {}).servers, 'silo:{test}:a')
  const keys = ['silo:{test}:a', 'silo:{test}:b', 'silo:{test/nether}:c']
  await t.rejects(runScript(client, FORGET, keys, ['a']), /silo:\{test\/nether\}:c lies outside the slot/)
  for (const each of [client, listener]) each.disconnect()
})
