import { readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { PrivateRedis, withoutRedisServer } from '../backends/redis/private-redis.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'

const VARIABLE = 'SILO_MESH_BACKEND_PASSWORD'

t.test('an operator moves the strong keys to a second Redis', { skip: withoutRedisServer }, async (t) => {
  const [old, next] = [await PrivateRedis.start(t), await PrivateRedis.start(t)]
  const directory = `${await temporaryDirectory(t)}/one`
  const one = ['--data-dir', directory]
  await json(['init', '--cluster', 'sky', '--server', 'one', '--backend', old.url, ...one])
  const path = `${directory}/config.json`
  const second = { type: 'redis', name: 'next', url: next.url }
  await writeFile(
    path,
    JSON.stringify({ ...JSON.parse(await readFile(path, 'utf8')), second_backend: second }),
  )
  const server = new Running(t, ['join', '--json', ...one])
  await server.next()
  await until(async () => /next, connected/.test((await silo(['status', ...one])).stdout))
  t.match(await json(['home', 'show', ...one]), { place: 'redis', epoch: 0 })
  t.match((await silo(['home', 'move', 'nowhere', ...one])).stderr, /this server has mesh, redis, next/)
  t.match(await silo(['home', 'move', 'next', ...one]), { exitCode: 0, stdout: /is next \(epoch 1\)/ })
  server.child.kill('SIGTERM')
  t.equal(await server.exit, 0)
})

t.test('two processes without a link between them, on one Redis', { skip: withoutRedisServer }, async (t) => {
  const redis = await PrivateRedis.start(t)
  await redis.protect('secret-word')
  const root = await temporaryDirectory(t)
  const [one, two] = ['one', 'two'].map((name) => ['--data-dir', `${root}/${name}`]) as [string[], string[]]
  const init = ['init', '--cluster', 'sky', '--server', 'one', ...one]
  t.match(await silo([...init, '--backend', redis.url]), { exitCode: 0, stdout: /Founded mesh sky/ })
  const config = JSON.parse(await readFile(`${root}/one/config.json`, 'utf8'))
  t.match(config, { backend: { type: 'redis', url: redis.url }, listen: undefined })

  const locked = new Running(t, ['join', '--json', ...one])
  t.equal(await locked.exit, 78, 'without the password it does not start')
  t.match(locked.stderr, /does not accept the user name or the password/)

  const variables = { [VARIABLE]: 'secret-word' }
  await writeFile(`${root}/one/config.json`, JSON.stringify({ ...config, item_scales: { 'shop:coins': 2 } }))
  const first = new Running(t, ['join', '--json', ...one], variables)
  t.match(await first.next(), { server_id: 'one', address: '' })
  const { token } = await json(['invite', ...one])
  t.notMatch(Buffer.from(String(token).split('.')[1]!, 'base64url').toString(), /secret-word/)
  const second = new Running(t, ['join', '-', '--server', 'two', '--json', ...two], variables, `${token}\n`)
  t.match(await second.next(), { server_id: 'two', address: '' })
  const inherited = JSON.parse(await readFile(`${root}/two/config.json`, 'utf8'))
  t.same(inherited.item_scales, { 'shop:coins': 2 }, 'the token carries the settings')

  const alive = async () => {
    const { members } = await json(['members', ...two])
    return (members as unknown as { status: string; self: boolean }[]).length === 2
  }
  await until(alive)
  const status = await silo(['status', ...two])
  t.match(status.stdout, /backend +redis, connected/)
  t.notMatch(status.stdout + JSON.stringify(await json(['status', ...two])), /secret-word/)

  await json(['storage', 'deposit', 'vault', 'minecraft:diamond', '9', ...one])
  const held = async () => (await silo(['storage', 'show', 'vault', ...two])).stdout.includes('diamond')
  await until(held)
  await until(
    async () => (await silo(['storage', 'withdraw', 'vault', 'minecraft:diamond', '4', ...two])).exitCode,
    { is: 0 },
  )
  await until(async () => (await silo(['storage', 'show', 'vault', ...one])).stdout.includes(' 5 '))
  const place = ['--world', 'overworld', '--at', '1,2,3']
  const anchor = await silo(['anchor', 'create', 'vault', ...place, ...one])
  t.equal(anchor.exitCode, 0, anchor.stderr)
  // A list is read from the server's own copy, which follows a moment later.
  await until(async () => (await silo(['anchor', 'list', ...two])).stdout.includes('vault'))
  t.match(await json(['anchor', 'list', ...two]), { anchors: [{ storage: 'vault' }] })
  t.match(await silo(['audit', ...two]), { exitCode: 0 })
  t.match(await silo(['transfer', 'list', ...two]), { exitCode: 0 })
  t.match(await silo(['ledger', ...two]), { exitCode: 0 })

  await redis.kill()
  await until(async () => (await silo(['status', ...one])).stdout.includes('redis is away'))
  t.match(await silo(['storage', 'deposit', 'vault', 'minecraft:diamond', '1', ...one]), { exitCode: 0 })
  for (const { child, exit } of [first, second]) {
    child.kill('SIGTERM')
    t.equal(await exit, 0)
  }
  for (const { stderr } of [first, second, locked]) t.notMatch(stderr, /secret-word/)
})

t.test('a password in a flag or in config.json is refused', async (t) => {
  const root = await temporaryDirectory(t)
  const init = (url: string, ...more: string[]) =>
    silo(['init', '--cluster', 'sky', '--server', 'one', '--data-dir', root, '--backend', url, ...more])
  for (const url of [
    'redis://user:secret-word@x',
    'rediss://:secret-word@x',
    'http://secret-word',
    'secret-word',
  ]) {
    const { exitCode, stderr } = await init(url)
    t.equal(exitCode, 64, url)
    t.notMatch(stderr, /secret-word/)
  }
  t.match((await init('redis://user:secret-word@x')).stderr, new RegExp(`set the variable ${VARIABLE}`))
  t.match(await init('redis://x', '--listen', '127.0.0.1:0'), { exitCode: 78, stderr: /strong_?[kK]eys/ })
  t.match(await init('redis://user@x', '--listen', '127.0.0.1:0', '--strong-keys', 'backend'), {
    exitCode: 0,
  })
  const path = `${root}/config.json`
  const config = JSON.parse(await readFile(path, 'utf8'))
  const { backend } = config
  for (const wrong of [
    { ...backend, password: 'secret-word' },
    { ...backend, url: 'redis://u:secret-word@x' },
    { ...backend, options: { sentinelPassword: 'secret-word' } },
    { ...backend, options: { tls: { key: 'secret-word' } } },
  ]) {
    await writeFile(path, JSON.stringify({ ...config, backend: wrong }))
    const { exitCode, stderr } = await silo(['join', '--data-dir', root])
    t.equal(exitCode, 78)
    t.match(stderr, /no secret may be in this file/)
    t.notMatch(stderr, /secret-word/)
  }
  await writeFile(
    path,
    JSON.stringify({ ...config, backend: { ...backend, password: { file: 'redis.password' } } }),
  )
  t.match(await silo(['join', '--data-dir', root]), {
    stderr: new RegExp(`${root}/redis.password does not exist`),
  })
})
