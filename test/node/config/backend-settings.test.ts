import { execFile } from 'node:child_process'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { inspect, promisify } from 'node:util'
import t from 'tap'
import {
  BackendLoginError,
  type BackendSettings,
  ConfigError,
  createSyncProvider,
  MeshNode,
  type MeshNodeOptions,
  UnknownBackendError,
} from '../../../src/index.js'
import { PASSWORD_VARIABLE } from '../../../src/node/config/backend-settings.js'
import { PrivateRedis, withoutRedisServer } from '../../backends/redis/private-redis.js'
import { ROOT } from '../../project.js'
import { until } from '../../until.js'

const PASSWORD = 'pass word/with@signs'
const NODE = { clusterId: 'test', secret: new Uint8Array(32), syncIntervalMs: 100 }

t.test(
  'a backend as plain data, with its password in a file or a variable',
  { skip: withoutRedisServer },
  async (t) => {
    const redis = await PrivateRedis.start(t)
    await redis.protect(PASSWORD)
    const file = join(t.testdir(), 'redis.password')
    await writeFile(file, `${PASSWORD}\n`)
    process.env.SILO_TEST_PLACE = redis.url
    const url = { variable: 'SILO_TEST_PLACE' }
    const lines: unknown[] = []
    const log = (...words: unknown[]) => lines.push(inspect(words, { depth: 9 }))
    const logger = { debug: log, info: log, warn: log, error: log }
    const start = async (serverId: string, backend: BackendSettings) => {
      const node = await MeshNode.start({ ...NODE, serverId, backend, logger })
      t.teardown(() => node.stop())
      return node
    }
    const a = await start('a', { type: 'redis', url, password: { file } })
    process.env[PASSWORD_VARIABLE] = PASSWORD
    const b = await start('b', { type: 'redis', url: [redis.url] })
    a.storage('vault').deposit('stone', 3)
    await until(() => b.storage('vault').quantity('stone'), { is: 3n })
    t.match(a.status().backend, {
      name: 'redis',
      connected: true,
      problem: undefined,
      store: { losesOnCrash: 'everything' },
    })

    const localServer = { clusterId: 'test', serverId: 'c', hostname: 'unused', port: 1 }
    const node = { secret: NODE.secret, backend: { type: 'redis', url } } as const
    const provider = createSyncProvider({ clusterId: 'test', localServer, backendType: 'REDIS', node })
    await provider.connect(localServer)
    t.teardown(() => provider.disconnect())
    await until(() => provider.node.storage('vault').quantity('stone'), { is: 3n })

    const wrong = { type: 'redis', url: redis.url.replace('//', '//:not-this@') } as const
    const refused: unknown = await start('d', wrong).catch((error: unknown) => error)
    t.type(refused, BackendLoginError)
    await redis.kill()
    await until(() => a.status().backend?.connected === false)
    const shown = inspect([refused, a, b, provider, a.status(), lines], { depth: 20, showHidden: true })
    for (const secret of [PASSWORD, encodeURIComponent(PASSWORD), 'not-this']) t.notOk(shown.includes(secret))
    a.storage('vault').deposit('stone', 1)
    await start('e', { type: 'redis', url: redis.url })
    t.pass('a server starts while its backend is away')
    delete process.env[PASSWORD_VARIABLE]
  },
)

t.test('settings that are wrong say so, and show nothing secret', async (t) => {
  const wrong: [unknown, RegExp][] = [
    [{ type: 'reddis' }, /^backend\.type: one of .*redis/],
    [{ url: 'redis://x' }, /^backend\.type/],
    [{ type: 'redis', url: 'http://u:secret@x' }, /^backend\.url: a URL that begins with redis/],
    [{ type: 'redis', url: 'redis://u:secret@x:y' }, /^backend\.url/],
    [{ type: 'redis', url: 7 }, /^backend\.url/],
    [{ type: 'redis', url: [] }, /^backend\.url/],
    [{ type: 'redis', pasword: 'secret' }, /^backend\.pasword/],
    [{ type: 'redis', password: { file: 'a', variable: 'secret' } }, /^backend\.password/],
    [{ type: 'redis', prefix: 'a{b}' }, /^backend\.prefix/],
    [{ type: 'redis', options: [] }, /^backend\.options/],
    [{ type: 'redis', password: { variable: 'SILO_TEST_UNSET' } }, /variable SILO_TEST_UNSET is not set/],
    [{ type: 'redis', options: { tls: { ca: { file: '/nowhere' } } } }, /file \/nowhere does not exist/],
    [{ type: 'redis', url: { variable: 'PATH' } }, /^backend\.url/],
  ]
  for (const [backend, message] of wrong) {
    const options = { ...NODE, serverId: 'a', backend } as MeshNodeOptions
    const error: unknown = await MeshNode.start(options).catch((error: unknown) => error)
    t.type(error, ConfigError, inspect(backend))
    t.match(error, { message })
    t.notMatch(inspect(error), /secret/)
  }
})

t.test('a provider takes the settings that go with its backendType', async (t) => {
  const localServer = { clusterId: 'test', serverId: 'a', hostname: '', port: 0 }
  const make = (backendType: string, backend?: unknown) => () =>
    createSyncProvider({
      clusterId: 'test',
      localServer,
      backendType: backendType as 'REDIS',
      node: { secret: NODE.secret, backend } as never,
    })
  t.ok(make('REDIS')())
  t.throws(make('MEMORY', { type: 'redis' }), ConfigError)
  t.throws(make('REDIS', { type: 'none' }), ConfigError)
  t.throws(make('redis'), UnknownBackendError)
})

t.test("the manual's SyncProvider runs on a Redis", { skip: withoutRedisServer }, async (t) => {
  const redis = await PrivateRedis.start(t)
  const example = join(ROOT, 'dist/docs/examples/provider-redis.js')
  const env = { ...process.env, REDIS_URL: redis.url, [PASSWORD_VARIABLE]: undefined }
  const { stdout } = await promisify(execFile)(process.execPath, [example], { env })
  t.equal(stdout, 'mine reads: welcome\n')
})
