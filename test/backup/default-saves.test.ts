import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout } from 'node:timers/promises'
import t, { type Test } from 'tap'
import { folderSaves, MemoryBackend, memorySaves } from '../../src/index.js'
import { SHARED_URL as MARIADB_URL, withoutMaria } from '../backends/sql/mariadb-server.js'
import { SHARED_URL as POSTGRES_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { silo } from '../cli/harness.js'
import { DESCRIPTION, query, site } from '../server/database/servers.js'
import { until } from '../until.js'
import { GEM, HOLD, variables, withWrapper } from './backup-game.js'

type Site = ReturnType<typeof site>
type Server = Awaited<ReturnType<Site['start']>>

const PASSWORD = 'hunter2 /@%'
const NEWER = { code: 'SAVE_UNVERIFIABLE', message: /may be newer than the backup.*--before-restore/ }

function network(t: Test) {
  const { database, root, start } = site(t)
  const at = (name: string) => join(root, name)
  let restores = 0
  return {
    at,
    database,
    start: (options: Parameters<Site['start']>[1] = {}, name = 'lobby', awaitsMesh = true) =>
      start(name, { saves: at('saves'), ...options }, awaitsMesh),
    create: (name: string, words: readonly string[] = HOLD, given = variables, server = 'lobby') =>
      silo(['backup', 'create', at(name), '-d', at(server), ...words], { variables: given }),
    async restore(lost: Server, name: string, ...words: string[]) {
      await lost.stop()
      renameSync(at('lobby'), at(`lost-${restores++}`))
      return silo(['backup', 'restore', at(name), '--whole-mesh', '--yes', '-d', at('lobby'), ...words])
    },
    run: (...words: string[]) => silo([...words, '-d', at('lobby')]),
  }
}

/** Logs a player in, who has 64 gems at first, and returns how many they have after the insertion. */
async function visit(server: Server, insert = 0, id = 'ann'): Promise<number> {
  const { session, state } = await server.logIn(id)
  if (insert > 0) session.storage('vault').insert(GEM, insert)
  const gems = state.bag[GEM]!
  await session.close()
  return gems
}

t.test('a plain backup holds the saves, and its restore is exact', async (t) => {
  const { at, create, restore, run, start } = network(t)
  const lobby = await start()
  t.match(await create('unplayed'), { exitCode: 0, stderr: '' }, 'a mesh without saves needs no flag')
  await visit(lobby, 10)
  t.match(await create('monday'), { exitCode: 0, stdout: /\nconsistent: / })
  t.match(await create('bare', ['--storages-only']), { exitCode: 0, stderr: '' })
  t.notOk(existsSync(at('bare/saves')))
  await visit(lobby, 20)

  for (const backup of ['monday', 'bare'])
    t.match(await silo(['backup', 'restore', at(backup), '-d', at('alone')]), {
      exitCode: 77,
      stderr: /only lasting server of its mesh.*exist twice/,
    })
  const restored = await restore(lobby, 'monday', '--saves', at('restored'))
  t.equal(restored.exitCode, 0)
  t.notMatch(restored.stderr, /accept/)
  const back = await start({ saves: at('restored') })
  t.same([await visit(back), back.node.storage('vault').quantity(GEM)], [54, 10n])
  t.notMatch((await run('doctor')).stdout, /before-restore/)
})

for (const words of [HOLD, ['--storages-only']])
  t.test(`without its saves, the mesh of a backup with ${words[0]} refuses the newer ones`, async (t) => {
    const { create, restore, run, start } = network(t)
    const lobby = await start()
    await visit(lobby, 10)
    await (await lobby.loadChunk('spawn')).session.close()
    for (const which of [['--player', 'ann'], ['--server', 'lobby'], ['--restored-store']])
      t.match(
        await run('saves', 'accept', ...which, '--yes'),
        { exitCode: 0 },
        'this ends with the former mesh',
      )
    await create('monday', words)
    await visit(lobby, 20)
    await visit(lobby, 1, 'bob')
    t.match(await restore(lobby, 'monday'), { exitCode: 0, stderr: /Next:.*saves accept --before-restore/s })

    const back = await start()
    const mine = await start({ peers: [back.node.address] }, 'mine')
    for (const server of [mine, back]) {
      await t.rejects(visit(server), NEWER)
      await t.rejects(server.loadChunk('spawn'), NEWER)
    }
    t.same([await visit(mine, 1, 'cid'), await visit(back, 0, 'cid')], [63, 63], 'a new player plays')
    await run('saves', 'accept', '--player', 'ann', '--yes')
    t.equal(await visit(back), 34)
    await t.rejects(visit(back, 0, 'bob'), NEWER)
    await run('saves', 'accept', '--before-restore', '--yes')
    t.equal(await visit(back, 0, 'bob'), 63)
  })

t.test('a second restore does not accept the saves that the first has refused', async (t) => {
  const { at, create, restore, start } = network(t)
  const lobby = await start()
  await visit(lobby, 10)
  await create('monday')
  await visit(lobby, 20)
  await restore(lobby, 'monday')
  const back = await start()
  await visit(back, 0, 'bob')
  t.match(await create('tuesday'), { exitCode: 0 })
  t.match(await restore(back, 'tuesday', '--saves', at('restored')), { stderr: /accept --before-restore/ })
  await t.rejects(visit(await start({ saves: at('restored') })), NEWER)
})

t.test('a second restore does not accept a store that the first has not filled', async (t) => {
  const { at, create, restore, run, start } = network(t)
  const chunkIn = (name: string) => ({ ...DESCRIPTION, store: folderSaves(at(name)) })
  const first = await start()
  await visit(first, 10)
  await create('monday')
  await first.stop()
  const lobby = await start({ chunk: chunkIn('chunks') })
  await (await lobby.loadChunk('spawn')).session.close()
  await restore(lobby, 'monday', '--saves', at('restored'))
  const back = await start({ chunk: chunkIn('chunks'), saves: at('restored') })
  const refusal = await back.loadChunk('spawn').then(String, String)
  await run('saves', 'use-store', /use-store (\S+)/.exec(refusal)![1]!, '--for', 'chunks', '--yes')
  await t.rejects(back.loadChunk('spawn'), NEWER)
  await create('tuesday', ['--saves', at('restored'), '--saves', at('chunks'), ...HOLD])
  t.match(await restore(back, 'tuesday', '--saves', at('again'), '--saves', at('chunks-again')), {
    stderr: /accept --before-restore/,
  })
  const again = await start({ chunk: chunkIn('chunks-again'), saves: at('again') })
  await t.rejects(again.loadChunk('spawn'), NEWER)
  t.equal(await visit(again), 54, 'the store that both have filled is vouched for')
})

t.test('a kept server that starts first loads no save before it knows of the restore', async (t) => {
  const { at, create, start } = network(t)
  const lobby = await start()
  const mine = await start({ peers: [lobby.node.address] }, 'mine')
  await visit(mine, 10)
  for (const name of ['lobby', 'mine']) await create(`of-${name}`, ['--storages-only'], variables, name)
  await visit(mine, 20)
  await Promise.all([mine.stop(), lobby.stop()])
  for (const name of ['lobby', 'mine']) renameSync(at(name), at(`lost-${name}`))
  await silo([
    'backup',
    'restore',
    at('of-lobby'),
    '--whole-mesh',
    '--keep',
    'mine',
    '--yes',
    '-d',
    at('lobby'),
  ])
  await silo(['backup', 'restore', at('of-mine'), '-d', at('mine')])

  const kept = await start({ found: true }, 'mine', false)
  const login = t.rejects(visit(kept), NEWER)
  await setTimeout(500)
  await start({ peers: [kept.node.address] })
  await login
  await until(() => !existsSync(at('mine/restored-alone')))
})

t.test('a founder that is restored alone takes players once it has met its peer', async (t) => {
  const { at, create, start } = network(t)
  const lobby = await start()
  const mine = await start({ peers: [lobby.node.address] }, 'mine')
  await visit(lobby, 10)
  await create('monday')
  await lobby.stop()
  renameSync(at('lobby'), at('lost'))
  await silo(['backup', 'restore', at('monday'), '-d', at('lobby')])
  const back = await start({ peers: [mine.node.address] })
  t.match(await create('doubtful', ['--hold-ms', '2000']), {
    exitCode: 1,
    stdout: /may be newer than its storages/,
  })
  await mine.stop()
  t.equal(await visit(back, 0, 'bob'), 64)
  await create('tuesday', ['--storages-only'])
  t.notOk(
    existsSync(at('tuesday/restored-alone')),
    'which would keep a restore of the whole mesh from recovering the group',
  )
})

/** Ann has banked 10 gems before the backup and 20 after it, on a mesh of two whose strong keys are in a backend. */
async function lostWithBackend(t: Test) {
  const stage = network(t)
  const { at, create } = stage
  const backends = { former: new MemoryBackend(), empty: new MemoryBackend() }
  const start = (backend: keyof typeof backends, name = 'lobby', options = {}) =>
    stage.start({ backend: backends[backend], strongKeys: 'backend', ...options }, name, false)
  const lobby = await start('former')
  const mine = await start('former', 'mine')
  await visit(mine, 10)
  await until(() => lobby.node.storage('vault').quantity(GEM), { is: 10n })
  t.match(await create('monday'), { exitCode: 0, stdout: /\nconsistent: / })
  await visit(mine, 20)
  await mine.stop()
  renameSync(at('mine'), at('lost-mine'))
  return { ...stage, lobby, start }
}

t.test('a restored mesh with its strong keys in a backend refuses the newer saves', async (t) => {
  const { lobby, restore, start } = await lostWithBackend(t)
  t.match(await restore(lobby, 'monday'), { exitCode: 0, stderr: /Next:.*saves accept --before-restore/s })
  for (const name of ['lobby', 'mine']) await t.rejects(visit(await start('empty', name)), NEWER)
})

t.test('such a mesh is restored with its saves, and has the items of its retired server', async (t) => {
  const { at, lobby, restore, start } = await lostWithBackend(t)
  t.match(await restore(lobby, 'monday', '--saves', at('restored')), { exitCode: 0 })
  const back = await start('empty', 'lobby', { saves: at('restored') })
  const { session, state } = await back.logIn('ann')
  await session.storage('vault').take(GEM, 64)
  t.equal(state.bag[GEM], 64)
})

t.test('a server that is restored alone takes players only from a backend that has survived', async (t) => {
  const { at, lobby, run, start } = await lostWithBackend(t)
  await lobby.stop()
  renameSync(at('lobby'), at('lost'))
  await silo(['backup', 'restore', at('monday'), '-d', at('lobby')])
  const alone = await start('empty')
  await t.rejects(alone.node.storages.create({ id: 'probe' }, { timeoutMs: 4_000 }), {
    code: 'STORE_WENT_BACK',
  })
  await t.rejects(alone.logIn('ann', { signal: AbortSignal.timeout(3_000) }), { code: 'ABORTED' })
  t.match((await run('doctor')).stdout, /restored without its mesh[\s\S]*--whole-mesh/)
  await alone.stop()

  const back = await start('former')
  t.equal(await visit(back), 34)
  await until(() => back.node.storage('vault').quantity(GEM), { is: 30n })
})

t.test('disposable servers are no peers on which a lone restore could rely', async (t) => {
  const { at, create, start } = network(t)
  const lobby = await start()
  await visit(await start({ kind: 'disposable', peers: [lobby.node.address] }, 'match'), 10)
  await create('monday')
  t.match(await silo(['backup', 'restore', at('monday'), '-d', at('alone')]), {
    exitCode: 77,
    stderr: /--whole-mesh/,
  })
})

t.test('a restore vouches for no store but those that it has filled', async (t) => {
  const { at, create, restore, run, start } = network(t)
  const chunk = { ...DESCRIPTION, store: memorySaves() }
  const lobby = await start({ chunk })
  await visit(lobby, 10)
  await (await lobby.loadChunk('spawn')).session.close()
  t.match(await create('plain'), { exitCode: 1, stdout: /may lack .* no identity\. Give a --saves for each/ })
  t.match(await create('monday', ['--saves', at('saves'), ...HOLD]), { exitCode: 0, stdout: /not checked/ })
  t.match(await restore(lobby, 'monday', '--saves', at('restored')), { stderr: /accept --before-restore/ })
  const back = await start({ chunk, saves: at('restored') })
  t.equal(await visit(back), 54)
  await t.rejects(back.loadChunk('spawn'), NEWER)
  t.match((await run('doctor')).stdout, /before-restore/)
})

t.test('a server that cannot copy the saves of its mesh keeps the storages, and says so', async (t) => {
  const { at, create, start } = network(t)
  const player = { ...DESCRIPTION, store: folderSaves(at('elsewhere')) }
  const lobby = await start({ player, chunk: undefined })
  await visit(lobby, 10)
  const verdict = {
    exitCode: 1,
    stdout: /10 items/,
    stderr: /NO saves.*the folder \S*elsewhere.*--storages-only/s,
  }
  t.match(await create('monday'), verdict)
  t.match(await silo(['backup', 'verify', at('monday')]), verdict)
  t.match(await create('bare', ['--storages-only']), { exitCode: 0 })
  t.match(await create('both', ['--storages-only', '--saves', at('elsewhere')]), { exitCode: 64 })

  await lobby.stop()
  const config = JSON.stringify({ cluster_id: 'test', server_id: 'lobby', secret_file: 'mesh.key' })
  writeFileSync(at('lobby/config.json'), config)
  t.match(await create('stopped'), verdict)
})

async function withPassword(t: Test, server: string, url: string): Promise<string> {
  const withIt = new URL(url)
  // A server that asks for a password has it in the URL already, and one that trusts ignores it.
  if (server === POSTGRES_URL) withIt.password ||= encodeURIComponent(PASSWORD)
  else {
    const user = withIt.pathname.slice(1)
    await query(server, `create user ${user} identified by '${PASSWORD}'`)
    t.teardown(() => query(server, `drop user ${user}`))
    await query(server, `grant all on ${user}.* to ${user}`)
    Object.assign(withIt, { username: user, password: encodeURIComponent(PASSWORD) })
  }
  return withIt.href
}

for (const [server, skip, program, variable] of [
  [POSTGRES_URL, withoutPostgres, 'pg_dump', 'PGPASSWORD'],
  [MARIADB_URL, withoutMaria, 'mariadb-dump', 'MYSQL_PWD'],
] as const)
  t.test(`${program} gets the server's password only as a variable`, { skip }, async (t) => {
    const { at, create, database, start } = network(t)
    const saves = await withPassword(t, server, await database(server))
    const lobby = await start({ saves })
    t.match(await create('unplayed'), { exitCode: 0 })
    await visit(lobby, 10)
    const wrap = (script: string) => withWrapper({ directory: at('.') }, program, script)
    const script = `echo "$*" >> ${at('words')}; printf %s "$${variable}" > ${at('password')}; exec $real "$@"`
    const made = await create('monday', HOLD, wrap(script))
    t.match(made, { exitCode: 0, stdout: /\nconsistent: / })
    const [words, password, manifest] = ['words', 'password', 'monday/backup.json'].map((name) =>
      readFileSync(at(name), 'utf8'),
    )
    t.equal(password, decodeURIComponent(new URL(saves).password))
    t.notMatch([words, manifest, made.stdout, made.stderr].join(), /hunter2/)

    const failing = wrap('[ "$1" = --version ] && exec $real "$@"; echo no room >&2; exit 3')
    t.match(await create('tuesday', HOLD, failing), {
      exitCode: 1,
      stdout: /10 items/,
      stderr: /NO saves.*no room/s,
    })
    t.notOk(existsSync(at('tuesday/saves')))
    t.equal(await visit(lobby, 1), 53, 'the hold has ended')
  })
