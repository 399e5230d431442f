import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { folderSaves, memorySaves, PLAYER_OPTIONS, plainInventory } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { withoutMaria } from '../backends/sql/mariadb-server.js'
import { withoutPostgres } from '../backends/sql/postgres-server.js'
import { silo } from '../cli/harness.js'
import { LoopbackMesh, RAFT, SECRET } from '../node/loopback-mesh.js'
import { type Items, warningsOf } from '../saves/carrier.js'
import { until } from '../until.js'
import { acceptSaves, GEM, gemsOn, HOLD, variables } from './backup-game.js'
import { inFolder, inMariadb, inPostgres, type Place } from './backup-places.js'

/** The copied server `a` and the server `b`, on which Ann plays. */
async function game(
  mesh: LoopbackMesh,
  { stores, variables: given = variables }: Pick<Place, 'stores' | 'variables'>,
) {
  const { a, b } = await mesh.linked({ a: { found: true, raft: RAFT, ledger: {} }, b: { raft: RAFT } })
  await serveAdmin(a)
  await a.storages.create({ id: 'vault' }, { timeoutMs: 60_000 })
  const items: Items = { [GEM]: 64 }
  const ann = await b.saves.open(
    { player: 'ann' },
    { ...stores.of('ann'), ...PLAYER_OPTIONS, ...plainInventory(items) },
  )
  const backup = join(mesh.directory, 'backup')
  const create = (words: readonly string[], options = {}) =>
    silo(['backup', 'create', backup, '-d', join(mesh.directory, 'a'), ...words], {
      variables: given,
      ...options,
    })
  return { a, b, ann, backup, create }
}

const PLACES = [
  ['a folder', false, async (_: Test, mesh: LoopbackMesh, name: string) => inFolder(mesh, name)],
  ['PostgreSQL', withoutPostgres, inPostgres],
  ['MariaDB', withoutMaria, inMariadb],
] as const

for (const [name, skip, open] of PLACES)
  t.test(
    `a backup under play with saves in ${name} is rehearsed and restored exactly`,
    { skip },
    async (t) => {
      const mesh = new LoopbackMesh(t)
      const [place, copy, byHand] = [
        await open(t, mesh, 'saves'),
        await open(t, mesh, 'copy'),
        await open(t, mesh, 'by-hand'),
      ]
      const { a, ann, b, backup, create } = await game(mesh, place)
      const vault = ann.storage('vault')
      let isPlaying = true
      const playing = (async () => {
        for (let turn = 0; isPlaying; turn++) {
          await vault
            .trade([turn % 2 === 0 ? { item: GEM, insert: 7 } : { item: GEM, take: 7 }])
            .catch(() => undefined)
          await ann.save()
        }
      })()
      t.match(await create(['--saves', place.flag, ...HOLD]), { exitCode: 0, stdout: /\nconsistent: / })
      isPlaying = false
      await playing
      t.match(await silo(['backup', 'verify', backup]), { exitCode: 0, stdout: /\nconsistent: / })

      const restore = (words: readonly string[]) =>
        silo(['backup', 'restore', backup, ...words], { variables: place.variables })
      const [rehearsalDir, dataDir] = [join(mesh.directory, 'rehearsal'), join(mesh.directory, 'restored')]
      const rehearsed = await restore(['--rehearsal', '-d', rehearsalDir])
      const step = /Next:\n {2}(.*)/.exec(rehearsed.stderr)![1]!
      execFileSync('sh', ['-c', step.replace(/<[a-z ]+>/, byHand.inShell)], { env: place.variables })
      const rehearsal = await mesh.start('a', { dataDir: rehearsalDir, raft: RAFT })
      await t.rejects(gemsOn(rehearsal, byHand.stores), { code: 'SAVE_UNVERIFIABLE' })
      await acceptSaves(rehearsal)
      t.equal(await gemsOn(rehearsal, byHand.stores), 64, 'after the printed steps')

      await Promise.all([a.stop(), b.stop(), rehearsal.stop()])
      const wholeMesh = ['--whole-mesh', '--yes', '-d', dataDir, '--saves']
      t.match(await restore([...wholeMesh, place.flag]), {
        exitCode: 77,
        stderr: /is not empty, as it holds/,
      })
      if (name !== 'a folder') {
        const missing = new URL(copy.flag)
        missing.pathname += '_missing'
        t.match(await restore([...wholeMesh, missing.href]), {
          exitCode: 77,
          stderr: /does not exist\. Create it/,
        })
      }
      const restored = await restore([...wholeMesh, copy.flag])
      // A folder's second file names the mesh that it belongs to.
      t.match(restored, {
        exitCode: 0,
        stderr:
          /holds (1 row|2 files) of saves, exactly as.*Next:\n {2}stop all former servers[^\n]*\n {2}point every game[^\n]*\n {2}start the game as[^\n]*\n {2}start the other servers as before/s,
      })
      t.notMatch(restored.stderr, /accept/)
      const { logger, warnings } = warningsOf()
      const node = await mesh.start('a', { dataDir, raft: RAFT, logger })
      t.equal(await gemsOn(node, copy.stores), 64)
      await t.rejects(gemsOn(node, place.stores), { code: 'SAVE_STORE_REPLACED' }, 'the former place')
      t.notMatch(warnings.join(), /doubled or lost/)
      await node.stop()
    },
  )

for (const [name, skip, open] of PLACES)
  t.test(`a backup of ${name} without any save is not called consistent`, { skip }, async (t) => {
    const mesh = new LoopbackMesh(t)
    const wrong = await open(t, mesh, 'saves')
    mkdirSync(join(mesh.directory, 'saves/earlier'), { recursive: true })
    const { backup, create } = await game(mesh, { ...wrong, stores: memorySaves() })
    for (const attempt of ['without a table of saves', 'with an empty one']) {
      const verdict = { exitCode: 1, stdout: /NOT consistent.*\n {2}a .* holds no save\. Give --saves/ }
      t.match(await create(['--saves', wrong.flag, ...HOLD]), verdict, attempt)
      rmSync(backup, { recursive: true })
      await wrong.stores.of('nobody').read()
    }
  })

t.test(
  'a rehearsal has its own secret, and ignores the peers and the backend that its game passes',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const place = inFolder(mesh)
    const { a, b, backup, create } = await game(mesh, place)
    const live = {
      secret_file: 'mesh.key',
      peers: [b.address],
      listen: { host: '127.0.0.1', port: 7 },
      http: '127.0.0.1:8',
    }
    writeFileSync(
      join(mesh.directory, 'a/config.json'),
      JSON.stringify({ cluster_id: 'test', server_id: 'a', ...live }),
    )
    writeFileSync(join(mesh.directory, 'a/mesh.key'), Buffer.from(SECRET).toString('hex'))
    await create(['--saves', place.flag, ...HOLD])
    t.match(await silo(['backup', 'restore', backup, '--rehearsal']), { exitCode: 64, stderr: /--data-dir/ })
    const dataDir = join(mesh.directory, 'rehearsal')
    const copy = inFolder(mesh, 'copy')
    t.match(await silo(['backup', 'restore', backup, '--rehearsal', '-d', dataDir, '--saves', copy.flag]), {
      exitCode: 0,
    })
    t.notOk(existsSync(join(dataDir, 'mesh.key')))
    t.same(JSON.parse(readFileSync(join(dataDir, 'config.json'), 'utf8')), {
      cluster_id: 'test',
      server_id: 'a',
      secret_file: 'rehearsal.key',
      listen: { host: '127.0.0.1', port: 0 },
    })

    const touches: unknown[] = []
    for (const node of [a, b])
      for (const event of ['linkUp', 'linkRefused'] as const) node.on(event, (it) => touches.push(it))
    const database = join(mesh.directory, 'live.db')
    const backend = { type: 'sqlite', url: `sqlite:${database}` } as const
    const rehearsal = await mesh.start('a', {
      dataDir,
      raft: RAFT,
      peers: [b.address],
      backend,
      strongKeys: 'mesh',
    })
    t.equal(await gemsOn(rehearsal, copy.stores), 64)
    t.same([touches, existsSync(database), coreOf(rehearsal).config.peers], [[], false, []])

    const stray = await mesh.start('stray', { peers: [rehearsal.address] })
    const refusal = await new Promise((resolve) => stray.on('linkRefused', resolve))
    t.match(refusal, { reason: 'wrong-secret' }, 'a server with the live secret cannot link with it')
  },
)

t.test("the owner's command ends the hold by saying so, or by its exit", async (t) => {
  const mesh = new LoopbackMesh(t)
  const { b, backup, create } = await game(mesh, inFolder(mesh))
  const signal = join(mesh.directory, 'released')
  b.on('hold', ({ released }) => released.then(() => writeFileSync(signal, '')))
  const command = `echo snapshot fixed; until [ -e ${signal} ]; do sleep 0.1; done; echo all > "$SILO_MESH_SAVES/dump"`
  const made = await create(['--saves-command', command, '--json', ...HOLD])
  t.match(JSON.parse(made.stdout).saves, { kind: 'command', consistent: true, files: 1, bytes: 4, gaps: [] })
  writeFileSync(join(backup, 'saves/dump'), 'not\n')
  t.match(await silo(['backup', 'verify', backup]), { exitCode: 77, stderr: /saves has changed/ })
  rmSync(backup, { recursive: true })

  t.match(await create(['--saves-command', 'echo no room >&2; exit 3', ...HOLD]), {
    exitCode: 77,
    stderr: /exit code 3: no room/,
  })
  t.same([readdirSync(backup), coreOf(b).moveGate.isClosing], [[], false])

  const interrupt = new AbortController()
  const waiting = create(['--saves-command', `touch ${signal}2; sleep 600`, ...HOLD], {
    signal: interrupt.signal,
  })
  await until(() => existsSync(`${signal}2`))
  interrupt.abort()
  t.match(await waiting, { stderr: /interrupted/ })
  t.same([readdirSync(backup), coreOf(b).moveGate.isClosing], [[], false])
})

t.test('a backup that is not consistent says why, and its restore needs a decision', async (t) => {
  const mesh = new LoopbackMesh(t)
  const place = inFolder(mesh)
  const { a, backup, create } = await game(mesh, place)
  const made = await create([
    '--saves-command',
    `cp -R ${place.flag}/. "$SILO_MESH_SAVES"; sleep 1`,
    '--hold-ms',
    '500',
  ])
  t.match(made, {
    exitCode: 1,
    stdout: /NOT consistent.*\n {2}a .* may be doubled or lost\. Repeat.*\n {2}b /,
  })
  t.match(await silo(['backup', 'verify', backup]), { exitCode: 1 })
  const dataDir = join(mesh.directory, 'rehearsal')
  t.match(await silo(['backup', 'restore', backup, '--rehearsal', '-d', dataDir]), {
    stderr: /start the test server as the server a, .*\n {2}silo-mesh saves accept --before-restore/,
  })
  const rehearsal = await mesh.start('a', { dataDir, raft: RAFT })
  await t.rejects(gemsOn(rehearsal, folderSaves(join(backup, 'saves'))), {
    code: 'SAVE_UNVERIFIABLE',
  })

  rmSync(backup, { recursive: true })
  a.on('hold', ({ released }) => {
    void until(() => coreOf(a).moveGate.isClosed, { stepMs: 1 }).then(() =>
      a.storage('till').deposit(GEM, 1, { by: 'taxes' }),
    )
    return released
  })
  t.match(await create(['--saves-command', 'sleep 0.5', ...HOLD]), {
    exitCode: 0,
    stdout: /not held: 1 synchronous write .* on a, to till by taxes.*hold_all_writes/,
  })
})

t.test('wrong flags hold nobody, and neither does a backup that finds no saves to copy', async (t) => {
  const mesh = new LoopbackMesh(t)
  const place = inFolder(mesh)
  const { b, create } = await game(mesh, place)
  b.on('hold', () => t.fail('a hold has begun'))
  const refusals = [
    [['--saves', 'postgres://game:hunter2@127.0.0.1/game'], /PGPASSWORD/],
    [['--saves', 'postgres://127.0.0.1/game?password=hunter2'], /PGPASSWORD/],
    [['--saves', 'postgres://game:hunter2@/game?host=/run'], /PGPASSWORD/],
    [['--saves', 'postgres://game:hunter2@127.0.0.1:1,127.0.0.1:2/game'], /PGPASSWORD/],
    [['--saves', 'postgres://game:hunter2/x@127.0.0.1/game'], /%23 %2F %3F/],
    [['--saves', 'postgres:///game'], /names no host/],
    [['--saves', 'dbname=game password=hunter2'], /PGPASSWORD/],
    [['--saves', 'mariadb://game:hunter2@127.0.0.1/game'], /MYSQL_PWD/],
    [['--saves', '"mariadb://game:hunter2@127.0.0.1/game"'], /quotation mark/],
    [['--saves', 'mysql://127.0.0.1/game?ssl={"passphrase":"hunter2"}'], /ssl-key/],
    [['--saves', 'mariadb://127.0.0.1'], /name of the database/],
    [['--saves', 'redis://127.0.0.1'], /--saves-command/],
    [['--saves', join(mesh.directory, 'nowhere')], /no folder/],
    [['--saves', mesh.directory], /must not be inside/],
    [['--saves', ''], /is empty/],
    [['--saves', place.flag, '--saves-command', 'true'], /either/],
    [['--storages-only', ...HOLD], /cannot be used with/],
  ] as const
  for (const [words, stderr] of refusals) {
    const ran = await create(words)
    t.match(ran, { exitCode: 64, stderr })
    t.notMatch(ran.stderr, /hunter2/)
  }
  const empty = join(mesh.directory, 'no-programs')
  mkdirSync(empty)
  t.match(await create(['--saves', 'postgres://127.0.0.1/game'], { variables: { PATH: empty } }), {
    exitCode: 77,
    stderr: /psql cannot be started/,
  })
  t.match(await create([]), { exitCode: 1, stderr: /NO saves/ })
})
