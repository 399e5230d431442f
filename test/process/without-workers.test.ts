import { spawnSync } from 'node:child_process'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { temporaryDirectory } from '../cli/harness.js'

const moduleAt = (path: string) => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url).href)

/** The host refuses workers as Node's permission model does, which would forbid syncs too. */
const GAME = `
  import { syncBuiltinESMExports } from 'node:module'
  import threads from 'node:worker_threads'
  threads.Worker = function Worker() {
    throw Object.assign(new Error('Access to this API has been restricted'), { code: 'ERR_ACCESS_DENIED' })
  }
  syncBuiltinESMExports()
  const { startServer } = await import(${moduleAt('server')})
  const player = { create: () => ({ bag: { 'minecraft:gem': 64 } }), inventory: (hero) => hero.bag }
  const server = await startServer({ player })
  const { session } = await server.logIn('ann')
  await session.storage('guild').insert('gem', 8).durable
  console.log(String(server.node.storage('guild').quantity('gem')))
  await server.stop()
  const { SqliteBackend } = await import(${moduleAt('sqlite')})
  await new SqliteBackend({ file: 'mesh.sqlite' }).connect({}).catch(({ message }) => console.log(message))`

t.test('a host that refuses worker threads runs a server, and keeps its items and its log', async (t) => {
  const cwd = await temporaryDirectory(t)
  const log = openSync(join(cwd, 'log'), 'a')
  t.teardown(() => closeSync(log))
  for (const quantity of [8, 16]) {
    const words = ['--input-type=module', '--eval', GAME]
    const { status, stdout } = spawnSync(process.execPath, words, {
      cwd,
      encoding: 'utf8',
      timeout: 120_000,
      killSignal: 'SIGKILL',
      stdio: ['ignore', 'pipe', log],
    })
    t.equal(status, 0)
    t.match(stdout, new RegExp(`^${quantity}\n.*cannot start the worker thread in which SQLite runs`))
  }
  const logged = readFileSync(join(cwd, 'log'), 'utf8')
  t.match(logged, /cannot start a worker thread .* --allow-worker/)
  t.match(logged, /for production, this server still needs/)
})
