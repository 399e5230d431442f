import { fork, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import t from 'tap'
import { openDatabase } from '../../../src/backends/sql/sqlite/sqlite-driver.js'
import { explainSqlite } from '../../../src/backends/sql/sqlite/sqlite-errors.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { MeshNode } from '../../../src/index.js'
import { SqliteBackend } from '../../../src/sqlite.js'
import { backendConformance } from '../../../src/testing.js'
import { until } from '../../until.js'

const folder = mkdtempSync(join(tmpdir(), 'silo-sqlite-'))
t.teardown(() => rmSync(folder, { recursive: true, force: true }))
const who = { clusterId: 'test', serverId: 'a', onNews: () => undefined }
const hasDriver = await openDatabase(':memory:').then(
  (database) => {
    database.close()
    return true
  },
  () => false,
)

if (hasDriver) defineTests()
else {
  const newer = ['--yes', '--package=node@24', '--', 'node']
  const skip =
    spawnSync('npx', [...newer, '--version']).status === 0
      ? false
      : 'service missing: this Node has no SQLite, and npx has no newer one'
  t.test('all of it on a newer Node, since this one has no SQLite', { skip }, async (t) => {
    const file = fileURLToPath(import.meta.url)
    const child = spawn('npx', [...newer, file], { stdio: ['ignore', 'pipe', 'inherit'] })
    let output = ''
    child.stdout.on('data', (text) => {
      output += text
      // The runner ends a file that is silent for long.
      t.comment(`${output.length} characters of output`)
    })
    const [code] = await once(child, 'close')
    t.equal(code, 0, output)
    t.match(output, /# \{ total: \d\d, pass: \d\d/)
  })
}

function defineTests(): void {
  let count = 0
  const newFile = () => join(folder, `${count++}.sqlite`)
  backendConformance(
    (name, body) => t.test(name, body),
    () => {
      const file = newFile()
      return { open: () => new SqliteBackend({ file }), close: async () => undefined }
    },
  )

  t.test('processes that write to one file at the same time lose nothing', async (t) => {
    const file = newFile()
    const writer = fileURLToPath(new URL('./sqlite-writer.js', import.meta.url))
    const codes = await Promise.all(
      ['a', 'b', 'c'].map(async (name) => (await once(fork(writer, [file, name]), 'exit'))[0]),
    )
    t.same(codes, [0, 0, 0])
    const session = await new SqliteBackend({ file }).connect(who)
    const positions = await session.cells.positions('')
    t.same(positions.map(({ replica, to }) => `${replica} ${to}`).sort(), [
      'a@1 50',
      'b@1 50',
      'c@1 50',
      'shared@1 50',
    ])
    t.equal((await session.keys.read({ from: 1, maxBytes: 1 })).last, 150)
    await session.close()
  })

  t.test('a session waits for another process that is setting the new file up', async (t) => {
    const file = newFile()
    const other = await openDatabase(file)
    // This session starts the thread, so that the next one meets the lock at once.
    await (await new SqliteBackend({ file: newFile() }).connect(who)).close()
    other.prepare('begin immediate').run([])
    const [session] = await Promise.all([
      new SqliteBackend({ file }).connect(who),
      sleep(500).then(() => other.close()),
    ])
    t.same(await session.cells.positions(''), [])
    await session.close()
  })

  t.test('a node outlasts a lock that is held for longer than SQLite waits', async (t) => {
    const file = newFile()
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(inspect(fields)) }
    const start = (serverId: string) =>
      MeshNode.start({
        clusterId: 'test',
        serverId,
        secret: new Uint8Array(32),
        logger,
        backend: new SqliteBackend({ file }),
      })
    await using node = await start('a')
    await node.anchors.list({ linearizable: true, timeoutMs: 60_000 })
    const other = await openDatabase(file)
    other.prepare('pragma busy_timeout = 60000').all([])
    other.prepare('begin immediate').run([])
    node.storage('vault').deposit('gold', 5)
    const anchor = { storage: 'vault', world: 'overworld', position: { x: 0, y: 64, z: 0 } }
    const created = node.anchors.create(anchor, { timeoutMs: 120_000 })
    await until(() => warnings.some((warning) => warning.includes('database is locked')))
    other.close()
    const { id } = await created
    await using later = await start('b')
    await until(() => later.storage('vault').quantity('gold') === 5n)
    t.match((await later.anchors.list({ linearizable: true, timeoutMs: 60_000 })).entries, [{ id }])
  })

  t.test('a position that was deleted by hand comes back with the next offer', async (t) => {
    const file = newFile()
    const session = await new SqliteBackend({ file }).connect(who)
    const piece = { partition: '', replica: 'a@1', from: 0, to: 2, bytes: Uint8Array.of(1) }
    await session.cells.offer([piece])
    const database = await openDatabase(file)
    database.prepare('delete from silo_positions').run([])
    database.close()
    t.ok(await session.cells.offer([piece]))
    t.same(await session.cells.positions(''), [{ replica: 'a@1', to: 2, pieces: 1 }])
    await session.close()
  })

  t.test('what is wrong with a file has an error that says what to do', async (t) => {
    const text = join(folder, 'text.sqlite')
    writeFileSync(text, 'no database at all, but text that somebody needs'.repeat(100))
    const open = (file: string, prefix = 'silo') => new SqliteBackend({ file, prefix }).connect(who)
    await t.rejects(open(text), { code: 'BACKEND_SCHEMA', message: /another program/ })
    await t.rejects(open(join(folder, 'nowhere', 'a.sqlite')), { code: 'BACKEND_PERMISSION' })
    const ofBetterSqlite = new TypeError('Cannot open database because the directory does not exist')
    t.match(explainSqlite(ofBetterSqlite), { code: 'BACKEND_PERMISSION' })
    const file = newFile()
    const session = await open(file)
    const database = await openDatabase(file)
    const run = (statement: string) => database.prepare(statement).run([])
    run('create table other_version (a int)')
    await t.rejects(open(file, 'other'), { code: 'BACKEND_SCHEMA' })
    run('update silo_version set version = 1000')
    await t.rejects(open(file), { code: 'BACKEND_SCHEMA', message: /newer/ })
    database.close()
    t.throws(() => new SqliteBackend({ file: '' }), { code: 'CONFIG_INVALID' })
    t.throws(() => new SqliteBackend({ file, prefix: 'a b' }), { code: 'CONFIG_INVALID' })

    copyFileSync(file, `${file}.copy`)
    renameSync(`${file}.copy`, file)
    const isOver = () =>
      session.cells.positions('').then(
        () => false,
        () => true,
      )
    await until(async () => await isOver())
    t.pass('a file that was replaced ends the session')
    await session.close()
  })
}
