/** Imitates what sets other runtimes apart. test/package/platforms.test.ts runs the real ones. */
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { Worker } from 'node:worker_threads'
import t from 'tap'
import { controlPath } from '../../src/platform/control-socket.js'
import { createRealDisk } from '../../src/platform/real-disk.js'
import { takesConnections } from '../../src/platform/takes-connections.js'
import { hashTree } from '../../src/platform/tree-digest.js'

const moduleAt = (path: string) => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url).href)

async function jsonFrom(program: string, cwd?: string) {
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program], {
    cwd,
  })
  return JSON.parse(stdout)
}

t.test("files are synced and read although Yarn's handles have no sync and no default length", async (t) => {
  const directory = t.testdir({ save: 'text' })
  const handle = await fs.promises.open(join(directory, 'save'))
  await handle.close()
  for (const method of ['sync', 'datasync'])
    t.capture(Object.getPrototypeOf(handle), method, () => {
      throw new Error('Method not implemented.')
    })
  const { read } = handle
  t.capture(
    Object.getPrototypeOf(handle),
    'read',
    function (this: unknown, buffer: Buffer, offset = 0, length = 0, position = null) {
      return Reflect.apply(read, this, [buffer, offset, length, position])
    },
  )
  const syncs = t.capture(fs, 'fsync', fs.fsync)
  const perDirectory = process.platform === 'win32' ? 0 : 1
  await createRealDisk().syncDirectory(directory)
  t.equal(syncs().length, perDirectory)
  t.match(await hashTree(directory, { sync: true }), [{ path: 'save', bytes: 4 }])
  t.equal(syncs().length, perDirectory + 1)
})

t.test('a server runs in a worker thread, with a private control socket', async (t) => {
  const root = t.testdir()
  const dataDir = join(root, 'data')
  const program = `
    import { once } from 'node:events'
    import { parentPort, workerData as variables } from 'node:worker_threads'
    import { startServer } from ${moduleAt('../bundle/server')}
    const player = { create: () => ({ 'minecraft:diamond': 64 }), inventory: (bag) => bag }
    const server = await startServer({ player, variables })
    const { session } = await server.logIn('steve')
    parentPort.postMessage(session.storage('vault').insert('diamond', 24).amount)
    await once(parentPort, 'message')
    await server.stop()`
  const worker = new Worker(new URL(`data:text/javascript,${encodeURIComponent(program)}`), {
    workerData: {
      SILO_MESH_DATA_DIR: dataDir,
      SILO_MESH_SAVES: join(root, 'saves'),
      SILO_MESH_LOG_LEVEL: 'error',
    },
    execArgv: [],
  })
  t.teardown(() => worker.terminate())
  t.strictSame(await once(worker, 'message'), [24n])
  const path = controlPath(dataDir)!
  t.ok(await takesConnections({ path }))
  if (process.platform !== 'win32') t.equal(fs.statSync(path).mode & 0o777, 0o600)
  worker.postMessage('stop')
  t.same(await once(worker, 'exit'), [0])
})

t.test(
  'the control socket is private in a worker of a cluster',
  { skip: process.platform === 'win32' },
  async (t) => {
    const program = `
    import cluster from 'node:cluster'
    import { statSync } from 'node:fs'
    import { createServer } from 'node:net'
    import { listenOnControlSocket } from ${moduleAt('platform/control-socket')}
    process.umask(0o002)
    if (cluster.isPrimary) cluster.fork()
    else {
      const { path, remove } = await listenOnControlSocket('.', createServer())
      console.log(String(statSync(path).mode & 0o777))
      remove()
      process.exit()
    }`
    const cwd = t.testdir({ 'game.mjs': program })
    t.equal(Number((await promisify(execFile)(process.execPath, ['game.mjs'], { cwd })).stdout), 0o600)
  },
)

t.test("imports follow pnpm's links after a socket is removed or a pipe is examined", async (t) => {
  const program = `
    import { createServer } from 'node:net'
    import { listenOnControlSocket } from ${moduleAt('platform/control-socket')}
    import { standardOutput } from ${moduleAt('platform/standard-streams')}
    const server = createServer()
    const { remove } = await listenOnControlSocket('.', server)
    remove()
    const found = [import.meta.resolve('./link/first.js')]
    standardOutput()
    found.push(import.meta.resolve('./link/second.js'))
    console.log(JSON.stringify(found))
    server.close()`
  const root = t.testdir({ store: { 'first.js': '', 'second.js': '' } })
  fs.symlinkSync(join(root, 'store'), join(root, 'link'), 'junction')
  t.match(await jsonFrom(program, root), [/store\/first/, /store\/second/])
})

t.test('commands find an embedded server that listens on a named pipe', async (t) => {
  // Outside Windows, the name of the pipe is that of a socket in the working directory.
  const program = `
    import { createServer } from 'node:net'
    import { findDataDir } from ${moduleAt('data-directory/data-directory')}
    import { listenOnControlSocket } from ${moduleAt('platform/control-socket')}
    import { createRealDisk } from ${moduleAt('platform/real-disk')}
    Object.defineProperty(process, 'platform', { value: 'win32' })
    const server = createServer()
    const place = await listenOnControlSocket('data/local', server)
    console.log(JSON.stringify(await findDataDir(undefined, { variables: {}, environment: { disk: createRealDisk() } })))
    server.close(place.remove)`
  const root = t.testdir({ data: { local: { 'server.key': '' } } })
  t.equal(await jsonFrom(program, root), join('data', 'local'))
  t.same(fs.readdirSync(join(root, 'data', 'local')), ['server.key'], 'a stop leaves nothing behind')
})

t.test('processes of Bun and Deno agree on the time, whenever they have started', async (t) => {
  for (const [runtime, startUs] of [
    ['bun', 1_000_250],
    ['deno', 7_000_900],
  ] as const) {
    const program = `
      import { machineMs } from ${moduleAt('platform/machine-time')}
      process.versions.${runtime} = '2.0.0'
      let nowUs = ${startUs}
      Date.now = () => Math.floor((nowUs += 10) / 1000)
      process.hrtime.bigint = () => BigInt(nowUs - ${startUs}) * 1000n
      machineMs()
      nowUs = 9_000_500
      Date.now = () => 0
      console.log(machineMs().toFixed(3))`
    t.equal(await jsonFrom(program), 9_000.5, runtime)
  }
})
