import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdir, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import t, { type Test } from 'tap'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'

const GAME = fileURLToPath(new URL('server-process.js', import.meta.url))
const COMMAND = join(ROOT, 'bin/silo-mesh.js')

async function machine(t: Test) {
  const cwd = t.testdir()
  await writeFile(join(cwd, 'mesh.key'), '07'.repeat(32), { mode: 0o600 })
  const run = (words: readonly string[], settings: Record<string, string>, others = {}) => {
    const variables = Object.entries(settings).map(([name, value]) => [`SILO_MESH_${name}`, value])
    const child = spawn(process.execPath, words, {
      cwd,
      env: { ...process.env, ...Object.fromEntries(variables), ...others },
    })
    t.teardown(() => void child.kill('SIGKILL'))
    const output = { log: '' }
    child.stderr.on('data', (text) => {
      output.log += text
    })
    return { child, output, exited: once(child, 'close').then(([code]) => code as number) }
  }
  const start = async (settings: Record<string, string> = {}) => {
    const game = run([GAME], settings)
    const lines = createInterface({ input: game.child.stdout })[Symbol.asyncIterator]()
    const next = async () => JSON.parse((await lines.next()).value ?? '{}')
    const { address } = await next()
    const logIn = (id: string) => {
      game.child.stdin.write(`${id}\n`)
      return next()
    }
    const stop = () => {
      game.child.kill('SIGTERM')
      return game.exited
    }
    return { ...game, address: address as string, logIn, stop }
  }
  const named = (SERVER_ID: string, more: Record<string, string> = {}) => ({
    CLUSTER_ID: 'mmo',
    SERVER_ID,
    SECRET_FILE: 'mesh.key',
    LISTEN: '127.0.0.1:0',
    ...more,
  })
  const command = (...words: string[]) =>
    promisify(execFile)(process.execPath, [COMMAND, ...words], { cwd }).catch((error) => error)
  return { command, cwd, named, run, start }
}

t.test(
  'without settings a server runs alone, says what production needs, and saves at a signal',
  async (t) => {
    const { command, start } = await machine(t)
    const first = await start()
    t.same(await first.logIn('ann'), { had: 64, banked: 1 })
    t.equal(await first.stop(), 0)
    t.match(first.output.log, /for production, this server still needs three servers.*a database/)

    const second = await start()
    t.same(await second.logIn('ann'), { had: 63, banked: 1 })
    t.match((await command('ledger', '-d', 'data/local')).stdout, /gold/)
    t.equal((await command('stop', '-d', 'data/local')).code, undefined)
    t.equal(await second.exited, 0)

    const careless = await start({ SAVES: 'postgres://game@127.0.0.1:1/game' })
    t.not(await careless.exited, 0)
    t.match(careless.output.log, /a database and no peers/)
  },
)

async function checkStores(t: Test, SAVES: string, other: string) {
  const { command, named, start } = await machine(t)
  const hub = await start(named('hub', { FOUND: 'true', SAVES }))
  t.same(await hub.logIn('ann'), { had: 64, banked: 1 })

  const staging = await start(named('staging', { FOUND: 'true', SAVES }))
  t.match(await staging.logIn('bob'), {
    code: 'SAVE_STORE_FOREIGN',
    message:
      /another mesh of the same name.*emptied\. If this server has lost its data directory .*as `peers`, and start it.*use-store/,
  })
  await staging.stop()

  const zone = await start(named('zone', { PEERS: hub.address, SAVES: other }))
  const { code, message } = await zone.logIn('ann')
  t.equal(code, 'SAVE_STORE_FOREIGN')
  t.match(await command('doctor', '-d', 'data/hub'), { code: 2, stdout: /loads no players/ })
  const [, remedy] = /`silo-mesh (.*)`/.exec(message)!
  await command(...remedy!.split(' '), '--yes', '-d', 'data/zone')
  t.same(await zone.logIn('cyd'), { had: 64, banked: 1 })
  await until(async () => (await hub.logIn('dan')).code === 'SAVE_STORE_FOREIGN')

  t.equal((await command('leave', '-d', 'data/zone')).code, undefined)
  t.equal(await zone.exited, 0)
  t.equal(await hub.stop(), 0)
}

t.test('a server admits nobody from the folder of another mesh, or another than its peers use', (t) =>
  checkStores(t, 'saves', 'mistyped'),
)

const DATABASES = ['saves', 'mistyped'].map((name) => `silo_server_${name}_${process.pid}`)
const urlsAt = (server: string) =>
  DATABASES.map((pathname) => Object.assign(new URL(server), { pathname }).href) as [string, string]

t.test('the same holds on PostgreSQL', { skip: withoutPostgres }, async (t) => {
  const admin = new pg.Pool({ connectionString: SHARED_URL })
  for (const name of DATABASES) await admin.query(`create database ${name}`)
  t.teardown(async () => {
    for (const name of DATABASES) await admin.query(`drop database ${name} with (force)`)
    await admin.end()
  })
  await checkStores(t, ...urlsAt(SHARED_URL))
})

t.test('the same holds on MariaDB', { skip: withoutMaria }, async (t) => {
  const admin = createPool(MARIADB_URL)
  for (const name of DATABASES) await admin.query(`create database ${name}`)
  t.teardown(async () => {
    for (const name of DATABASES) await admin.query(`drop database ${name}`)
    await admin.end()
  })
  await checkStores(t, ...urlsAt(MARIADB_URL))
})

t.test(
  'a server starts without its database, and the log and doctor say why logins fail',
  { skip: withoutPostgres || withoutMaria },
  async (t) => {
    const { command, named, start } = await machine(t)
    const name = `silo_server_absent_${process.pid}`
    const startOn = (serverId: string, server: string) =>
      start(
        named(serverId, { FOUND: 'true', SAVES: Object.assign(new URL(server), { pathname: name }).href }),
      )
    const games = await Promise.all([startOn('hub', SHARED_URL), startOn('maria', MARIADB_URL)])
    const cause = new RegExp(`has not reached its database of saves.*${name}`)
    for (const { output } of games) await until(() => cause.test(output.log))
    const doctor = async () => (await command('doctor', '-d', 'data/hub')).stdout as string
    t.match(await doctor(), cause)

    const admin = new pg.Pool({ connectionString: SHARED_URL })
    await admin.query(`create database ${name}`)
    t.teardown(async () => {
      await admin.query(`drop database ${name} with (force)`)
      await admin.end()
    })
    await until(() => /the database of saves answers now/.test(games[0].output.log))
    t.notMatch(await doctor(), cause)
    t.same(await Promise.all(games.map(({ stop }) => stop())), [0, 0])
  },
)

t.test('a server that was retired exits for a restart, and one that departs does not', async (t) => {
  const { command, cwd, named, run, start } = await machine(t)
  const hub = await start(named('hub', { FOUND: 'true' }))
  const disposable = { PEERS: hub.address, KIND: 'disposable', RETIRE_AFTER_MS: '5000' }
  const match = await start(named('match', disposable))
  await match.logIn('ann')
  await mkdir(join(cwd, 'sidecar'))
  const config = { cluster_id: 'mmo', server_id: 'sidecar', secret_file: '../mesh.key' }
  await writeFile(join(cwd, 'sidecar/config.json'), JSON.stringify(config))
  const sidecar = run([COMMAND, 'up', '-d', 'sidecar'], disposable)
  const members = async () => (await command('members', '-d', 'data/hub')).stdout as string
  await until(async () => /sidecar.*alive/.test(await members()), { stepMs: 1_000 })

  for (const { child } of [match, sidecar]) child.kill('SIGSTOP')
  await until(async () => !/match|sidecar/.test(await members()), { stepMs: 1_000 })
  for (const { child } of [match, sidecar]) child.kill('SIGCONT')
  t.same(await Promise.all([match.exited, sidecar.exited]), [75, 75])

  const again = await start(named('match', disposable))
  t.same(await again.logIn('ann'), { had: 63, banked: 1 })
  t.equal(await again.stop(), 0)
})

t.test('a server that learns of its retirement while it starts exits for a restart too', async (t) => {
  const { command, cwd, named, run, start } = await machine(t)
  const hub = await start(named('hub', { FOUND: 'true' }))
  const zoneOf = (name: string) => named(name, { PEERS: hub.address, KIND: 'game' })
  await mkdir(join(cwd, 'sidecar'))
  const config = { cluster_id: 'mmo', server_id: 'sidecar', secret_file: '../mesh.key' }
  await writeFile(join(cwd, 'sidecar/config.json'), JSON.stringify(config))
  const up = () => run([COMMAND, 'up', '-d', 'sidecar'], { PEERS: hub.address, KIND: 'disposable' })
  const sidecar = up()
  const zones = await Promise.all(['plain', 'custom'].map((name) => start(zoneOf(name))))
  for (const zone of zones) await until(async () => (await zone.logIn('ann')).banked === 1)
  const members = async () => (await command('members', '-d', 'data/hub')).stdout as string
  await until(async () => /sidecar.*alive/.test(await members()), { stepMs: 1_000 })
  sidecar.child.kill('SIGKILL')
  for (const zone of zones) await zone.stop()
  const retire = () => command('members', 'retire', 'plain', 'custom', 'sidecar', '-d', 'data/hub')
  await until(async () => (await retire()).code === undefined, { stepMs: 1_000 })

  const plain = run([GAME], zoneOf('plain'), { SLOW_UNTIL_FILE: 'data/plain/retired' })
  const custom = run([GAME], zoneOf('custom'), { SLOW_UNTIL_FILE: 'data/custom/retired', OWN_EXIT: 'yes' })
  t.same(await Promise.all([plain.exited, up().exited, custom.exited]), [75, 75, 1])
  t.notMatch(plain.output.log, /NotRunningError/)
  t.match(custom.output.log, /exit\(75\).*this server was retired.*SERVER_RETIRED/s)
})

t.test('a voter that starts without a kind is told that it gives its vote up', async (t) => {
  const { command, named, start } = await machine(t)
  const hub = await start(named('hub', { FOUND: 'true' }))
  const keepers = ['second', 'third'].map((name) => named(name, { PEERS: hub.address, KIND: 'keeper' }))
  const [second] = await Promise.all(keepers.map(start))
  const members = async () => (await command('raft', 'peers', '--json', '-d', 'data/second')).stdout as string
  await until(async () => (await members()).match(/"voter": ?true/g)?.length === 3, { stepMs: 500 })
  t.equal(await second!.stop(), 0)
  t.notMatch(second!.output.log, /gives its vote up/)

  const again = await start(named('second', { PEERS: hub.address }))
  await until(() => /gives its vote up/.test(again.output.log))
  t.equal(await again.stop(), 0)
})
