import { execFile } from 'node:child_process'
import { cpSync, readFileSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { folderSaves } from '../../../src/index.js'
import { freePort } from '../../../src/platform/free-port.js'
import type { GameServer } from '../../../src/server.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../../backends/sql/mariadb-server.js'
import { SHARED_URL, withoutPostgres } from '../../backends/sql/postgres-server.js'
import {
  restartablePgBouncer,
  startMysql,
  withoutMysql,
  withoutPgBouncer,
} from '../../backends/sql/private-databases.js'
import { PrivatePostgres, withoutPostgresServer } from '../../backends/sql/private-postgres.js'
import { HOLD, variables } from '../../backup/backup-game.js'
import { silo } from '../../cli/harness.js'
import { until } from '../../until.js'
import { DESCRIPTION, findingsOf, query, site } from './servers.js'

type Server = Pick<GameServer, 'logIn'>
const FOREIGN = { code: 'SAVE_STORE_FOREIGN' }

const visit = async (server: Server, id = 'ann') => (await server.logIn(id)).session.close()
const admits = (server: Server) =>
  visit(server).then(
    () => true,
    () => false,
  )

async function followAdvice(server: Server, dataDir: string, player?: string) {
  const words = /`silo-mesh (saves [^`]*)`/
    .exec(String(await visit(server, player).catch(String)))![1]!
    .split(' ')
  return silo([...words, '--yes', '-d', dataDir])
}

async function copyStores(from: string, to: string): Promise<void> {
  if (from.startsWith('postgres'))
    await promisify(execFile)('sh', ['-c', 'pg_dump "$0" | psql -Xq "$1"', from, to])
  else if (!from.includes('://')) cpSync(from, to, { recursive: true })
  else
    for (const table of ['player_saves', 'player_saves_silo_store']) {
      const original = `${new URL(from).pathname.slice(1)}.${table}`
      await query(to, `create table ${table} like ${original}`)
      await query(to, `insert into ${table} select * from ${original}`)
    }
}

async function check(t: Test, host?: string): Promise<void> {
  const { database, root, start } = site(t)
  const place = (name: string) => (host ? database(host) : join(root, name))
  const [original, copy] = [await place('original'), await place('copy')]
  const lobby = await start('lobby', { saves: original })
  await visit(lobby)
  await copyStores(original, copy)

  // The client programs on the PATH are MariaDB's.
  if (!host?.startsWith('mysql')) {
    const backUp = (name: string, saves: string) =>
      silo(['backup', 'create', join(root, name), '--saves', saves, ...HOLD, '-d', join(root, 'lobby')], {
        variables,
      })
    t.match(await backUp('wrong', copy), { exitCode: 1, stdout: /lacks what lobby has just written/ })
    const right = await backUp('right', original)
    t.equal(right.exitCode, 0)
    t.notMatch(right.stdout, /only a copy/)
  }

  const peers = [lobby.node.address!]
  const stray = await start('zone', { saves: copy, peers })
  await t.rejects(visit(stray), { ...FOREIGN, message: /lobby does not see/ })
  t.match(findingsOf(stray).at(-1), { severity: 'failure', message: /admits nobody/ })
  await visit(await start('later', { saves: original, peers }))
  await visit(lobby)
  await stray.stop()
  await visit(await start('zone', { saves: original, peers }))

  const staging = await start('stage', { saves: copy, clusterId: 'staging' })
  t.equal((await followAdvice(staging, join(root, 'stage'))).exitCode, 0)
  await visit(staging)
  await staging.stop()
  await t.rejects(visit(await start('stage', { saves: original, clusterId: 'staging' })), {
    ...FOREIGN,
    message: /another copy/,
  })
}

t.test('copies of a folder', (t) => check(t))
t.test('copies on PostgreSQL', { skip: withoutPostgres }, (t) => check(t, SHARED_URL))
t.test('copies on MariaDB', { skip: withoutMaria }, (t) => check(t, MARIADB_URL))
t.test('copies on MySQL', { skip: withoutMysql }, async (t) => {
  const host = await startMysql(t)
  await t.test('are told apart', (t) => check(t, host))
})

t.test('a refused server stays so across restarts of the other, until that one is corrected', async (t) => {
  const { root, start } = site(t)
  const [former, moved] = [join(root, 'former'), join(root, 'moved')]
  const listen = { host: '127.0.0.1', port: await freePort() }
  let lobby = await start('lobby', { saves: former, listen })
  await visit(lobby)
  await copyStores(former, moved)
  const zone = await start('zone', { saves: moved, peers: [lobby.node.address!] })
  await t.rejects(visit(zone), FOREIGN)
  await lobby.stop()
  await t.rejects(visit(zone), FOREIGN)
  lobby = await start('lobby', { saves: former, listen })
  await visit(lobby, 'bob')
  await t.rejects(visit(zone), FOREIGN)
  await lobby.stop()
  await start('lobby', { saves: moved, listen })
  await until(() => admits(zone))
})

t.test(
  'a database that comes back elsewhere behind a restarted PgBouncer locks nobody out',
  { skip: withoutPostgresServer || withoutPgBouncer },
  async (t) => {
    const postgres = await PrivatePostgres.start(t)
    const { restart, url: saves } = await restartablePgBouncer(t, postgres)
    const { start } = site(t)
    const lobby = await start('lobby', { saves })
    await visit(lobby)
    await postgres.kill()
    const peers = [lobby.node.address!]
    const during = await start('during', { saves, peers })
    const port = await freePort()
    await postgres.start(port)
    await restart(port)
    for (const server of [lobby, during, await start('after', { saves, peers })])
      t.ok(await until(() => admits(server)))
  },
)

t.test(
  'fewer privileges refuse nobody, and doctor names what is unchecked',
  { skip: withoutPostgres },
  async (t) => {
    const role = `silo_copies_${process.pid}`
    await query(SHARED_URL, `create role ${role} login password 'game'`)
    t.teardown(() => query(SHARED_URL, `drop role ${role}`))
    for (const [grants, advice] of [
      ['select, insert', /^(?!.*could not check)/s],
      ['select', /zone could not check/],
      ['references', /has no identity/],
    ] as const)
      await t.test(grants, async (t) => {
        const { database, root, start } = site(t)
        const url = await database(SHARED_URL)
        const lobby = await start('lobby', { saves: url })
        await visit(lobby)
        await query(
          url,
          `revoke all on player_saves_silo_store from public; grant all on player_saves to ${role}; grant ${grants} on player_saves_silo_store to ${role}`,
        )
        const saves = Object.assign(new URL(url), { username: role, password: 'game' }).href
        const zone = await start('zone', { saves, keepEarlier: false, peers: [lobby.node.address!] })
        await visit(zone)
        const isAdvised = async () => {
          const { stdout } = await silo(['doctor', '--json', '-d', join(root, 'lobby')])
          return advice.test(stdout)
        }
        await until(isAdvised, { stepMs: 500 })
        t.same(findingsOf(zone), [], 'so the exit code stays')
      })
  },
)

for (const [ofSenior, ofJunior] of [
  ['replica', 'source'],
  ['source', 'replica'],
] as const)
  t.test(
    `under logical replication, a later server on the ${ofJunior} is refused`,
    { skip: withoutPostgresServer },
    async (t) => {
      const postgres = await PrivatePostgres.start(t, ['--wal_level=logical'])
      const urlOf = (pathname: string) => Object.assign(new URL(postgres.url), { pathname }).href
      const [source, replica] = [urlOf('source'), urlOf('replica')]
      for (const name of ['source', 'replica']) await query(postgres.url, `create database ${name}`)
      const { start } = site(t)
      const first = await start('lobby', { saves: source })
      await visit(first)
      await first.stop()
      await copyStores(source, replica)
      await query(source, 'create publication move for all tables')
      await query(source, "select pg_create_logical_replication_slot('move', 'pgoutput')")
      await query(
        replica,
        `create subscription move connection '${source}' publication move with (create_slot = false, copy_data = false)`,
      )
      await until(
        async () =>
          (await query(source, "select 1 from pg_stat_replication where state = 'streaming'")).length > 0,
      )
      const lobby = await start('lobby', { saves: urlOf(ofSenior) })
      await t.rejects(
        visit(await start('zone', { saves: urlOf(ofJunior), peers: [lobby.node.address!] })),
        FOREIGN,
      )
    },
  )

t.test('a merge of two realms names each player whose second save stays behind', async (t) => {
  const { root, start } = site(t)
  for (const [realm, ids] of Object.entries({ west: ['ann', 'bob'], east: ['ann', 'eve'] })) {
    const server = await start(realm, { clusterId: realm, saves: join(root, `${realm}-saves`) })
    for (const id of ids) await visit(server, id)
    await server.stop()
  }
  const former = folderSaves(join(root, 'west-saves/players'))
  const player = { ...DESCRIPTION, from: (id: string) => former.of(id) }
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: unknown, message: string) => void warnings.push(message) }
  const east = await start('east', { clusterId: 'east', logger, player, saves: join(root, 'east-saves') })
  await followAdvice(east, join(root, 'east'), 'bob')
  for (const id of ['bob', 'ann', 'bob', 'eve', 'new']) await visit(east, id)
  t.match(
    warnings.filter((text) => text.includes('stays behind')),
    [/^player:ann .*west-saves/],
  )
})

t.test('saves of another mesh are carried over only after a confirmation', async (t) => {
  const { root, start } = site(t)
  const alone = await start('alone', { saves: join(root, 'former') })
  for (const id of ['ann', 'bob']) await visit(alone, id)
  await alone.stop()
  const former = folderSaves(join(root, 'former/players'))
  const player = { ...DESCRIPTION, from: (id: string) => former.of(id) }

  const strict = await start('strict', { player, saves: join(root, 'other') })
  await t.rejects(visit(strict), { ...FOREIGN, message: /--as-former/ })
  await followAdvice(strict, join(root, 'strict'))
  await visit(strict)
})

t.test(
  'a seal outlasts a choice that can write none, and a server without it locks nobody out',
  async (t) => {
    const { root, start } = site(t)
    const [original, copy, away] = [join(root, 'original'), join(root, 'copy'), join(root, 'away')]
    await visit(await start('live', { saves: original, clusterId: 'live' }))
    await copyStores(original, copy)
    const identity = readFileSync(join(copy, 'players/silo-store'), 'utf8').trim()
    const choose = () =>
      silo(['saves', 'use-store', identity, '--for', 'players', '--yes', '-d', join(root, 'stage')])
    const staging = await start('stage', { saves: copy })
    await choose()
    await visit(staging)
    renameSync(copy, away)
    t.match((await choose()).stderr, 'No running server could mark')
    await staging.stop()

    const stray = await start('stage', { saves: original })
    await t.rejects(visit(stray), { ...FOREIGN, message: /another copy/ })
    t.ok(await admits(await start('right', { saves: away, peers: [stray.node.address!] })))
  },
)

t.test('a sealed copy stays refused while players are still on its original', async (t) => {
  const { root, start } = site(t)
  const [original, copy] = [join(root, 'original'), join(root, 'copy')]
  const lobby = await start('lobby', { saves: original })
  await lobby.logIn('ann')
  await copyStores(original, copy)
  const identity = readFileSync(join(copy, 'players/silo-store'), 'utf8').trim()
  const onCopy = { saves: copy, peers: [lobby.node.address!] }
  const zone = await start('zone', onCopy)
  const words = ['saves', 'use-store', identity, '--for', 'players', '--yes', '-d', join(root, 'zone')]
  t.match(await silo(words), { exitCode: 0 })
  await zone.stop()
  await t.rejects(visit(await start('zone', onCopy), 'bob'), { ...FOREIGN, message: /lobby does not see/ })
})

t.test(
  'a deleted player leaves no earlier save, although the copy of his logout was still waiting',
  async (t) => {
    const { root, start } = site(t)
    const server = await start('lobby', { saves: join(root, 'saves') })
    const others = await Promise.all(Array.from({ length: 20 }, (_, at) => server.logIn(`other-${at}`)))
    const zed = await server.logIn('zed')
    await Promise.all(others.map(({ session }) => session.close()))
    await zed.session.close()
    await server.players.delete('zed')
    await server.logIn('zed')
    t.same(await server.players.earlier('zed'), [])
  },
)

t.test('a deletion that is aborted or refused while copies wait leaves the earlier saves', async (t) => {
  const { root, start } = site(t)
  const server = await start('lobby', { saves: join(root, 'saves') })
  const all = await Promise.all(Array.from({ length: 50 }, (_, at) => server.logIn(`player-${at}`)))
  await Promise.all(all.map(({ session }) => session.close()))
  const abort = new AbortController()
  const deleting = server.players.delete('player-0', { signal: abort.signal })
  abort.abort()
  await t.rejects(deleting, { name: 'AbortError' })
  await server.logIn('player-0')
  await t.rejects(server.players.delete('player-0'), { code: 'SAVE_IN_USE' })
  t.equal((await server.players.earlier('player-0')).length, 1)
})

t.test('a player who logs out while her deletion waits leaves no earlier save', async (t) => {
  const { root, start } = site(t)
  const server = await start('lobby', { saves: join(root, 'saves') })
  const others = await Promise.all(Array.from({ length: 50 }, (_, at) => server.logIn(`other-${at}`)))
  const zed = await server.logIn('zed')
  await Promise.all(others.map(({ session }) => session.close()))
  const deleting = server.players.delete('zed').catch((error) => {
    // Without a backlog of copies, the deletion may come before the logout.
    if (error.code !== 'SAVE_IN_USE') throw error
    return false
  })
  await zed.session.close()
  t.equal((await deleting) || (await server.players.delete('zed')), true)
  await server.logIn('zed')
  t.same(await server.players.earlier('zed'), [])
})
