/** A smoke test of the installed package on other runtimes. `TAP_GREP=/Deno/` selects one. */
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { temporaryDirectory } from '../cli/harness.js'
import { programIn, ROOT } from '../project.js'
import { until } from '../until.js'
import { pack } from './pack.js'
import type { Call } from './platforms/game-process.js'
import { ProjectFolder, type Variables } from './platforms/project-folder.js'
import { type Launchers, RUNTIMES, type Runtime, whyMissing } from './platforms/runtimes.js'

/** Windows allows neither name for a file. */
const PLAYER = 'auth0|7:a*?'
const BYSTANDER = 'CON'

const freeAddress = async () => `127.0.0.1:${await freePort()}`

async function startGame(project: ProjectFolder, { node }: Launchers, variables: Variables) {
  const port = await freePort()
  const game = project.start([...node, 'game.js'], {
    GAME_PORT: String(port),
    SILO_MESH_CLUSTER_ID: 'smoke',
    SILO_MESH_SECRET_FILE: 'mesh.key',
    SILO_MESH_SAVES: 'saves',
    ...variables,
  })
  await until(() => game.stdout().includes('the game is ready') || !game.isRunning())
  if (!game.isRunning()) throw new Error(game.output())
  const ask = async (call: Call, argument: string | number = '') => {
    const response = await fetch(`http://127.0.0.1:${port}/${call}/${encodeURIComponent(argument)}`, {
      headers: { connection: 'close' },
    })
    if (!response.ok) throw new Error(`${call}: ${await response.text()}\n${game.output()}`)
    return response.json()
  }
  return { ...game, ask }
}

/** Leaves out the finding that a busy machine causes. */
async function findingsOfDoctor(project: ProjectFolder, { siloMesh }: Launchers): Promise<unknown[]> {
  const doctor = project.start([...siloMesh, 'doctor', '--json', '-d', 'data/a'])
  await doctor.ended
  const { findings }: { findings: { check: string }[] } = JSON.parse(doctor.stdout())
  return findings.filter(({ check }) => check !== 'event_loop')
}

async function play(
  t: Test,
  project: ProjectFolder,
  launchers: Launchers,
  { lacksLocks }: Runtime,
): Promise<void> {
  const start = (variables: Variables) => startGame(project, launchers, variables)
  const command = (line: string) => project.run(...launchers.siloMesh, ...line.split(' '))
  const ofA = { SILO_MESH_SERVER_ID: 'a', SILO_MESH_LISTEN: await freeAddress(), SILO_MESH_FOUND: 'true' }
  const ofB = {
    SILO_MESH_SERVER_ID: 'b',
    SILO_MESH_LISTEN: await freeAddress(),
    SILO_MESH_PEERS: `ws://${ofA.SILO_MESH_LISTEN}`,
  }

  const http = await freeAddress()
  const a = await start({ ...ofA, SILO_MESH_HTTP: http })
  t.equal(JSON.parse(await command('status --json')).server_id, 'a', 'a command finds the only server')
  for (const path of ['/metrics', '/', '/lib/preact.js']) {
    const response = await fetch(`http://${http}${path}`)
    t.equal(response.status, 200, path, { body: await response.text() })
  }
  if (!lacksLocks)
    await t.rejects(
      start({ ...ofA, SILO_MESH_LISTEN: await freeAddress() }),
      /is in use/,
      'the directory is locked',
    )

  const killed = await start(ofB)
  await until(() => killed.ask('links'))
  for (const name of [BYSTANDER, PLAYER])
    t.same(await killed.ask('logIn', name), { bag: 64, vault: 0 }, 'a login')
  t.same(await killed.ask('insert', 24), { bag: 40, vault: 24 }, 'a move')
  await t.rejects(killed.ask('die'), /fetch failed/, 'a kill')
  await killed.ended
  const { bag } = (await a.ask('logIn', PLAYER)) as { bag: number }
  t.ok(bag === 40 || bag === 33, `the player continues on the other server with ${bag} diamonds`)
  const b = await start(ofB)
  await until(() => b.ask('links'))
  await until(() => a.ask('awaited'), { is: [], stepMs: 200 })
  await until(() => findingsOfDoctor(project, launchers), { is: [], stepMs: 1_000 })
  await until(() => a.ask('takeAll'), { is: { bag: 64, vault: 0 }, stepMs: 200 })

  t.same(await a.ask('insert', 10), { bag: 54, vault: 10 }, 'every diamond has survived the kill')
  await command('backup create backups/monday --saves saves --hold-ms 30000 -d data/a')
  // A runtime that misread the files would agree with itself, so this Node.js checks their hashes.
  await project.run(process.execPath, join(ROOT, 'bin/silo-mesh.js'), 'backup', 'verify', 'backups/monday')
  t.same(await a.ask('insert', 5), { bag: 49, vault: 15 }, 'a move after the backup')
  for (const [name, game] of Object.entries({ b, a })) {
    await command(`stop -d data/${name}`)
    t.equal(await game.ended, 0, `${name} stops`, { output: game.output() })
  }

  await command('backup restore backups/monday --whole-mesh --yes --saves restored/saves -d restored/a')
  const restored = await start({
    ...ofA,
    SILO_MESH_DATA_DIR: 'restored/a',
    SILO_MESH_SAVES: 'restored/saves',
  })
  t.same(await restored.ask('logIn', PLAYER), { bag: 54, vault: 10 }, 'the restore returns to the backup')
  t.same(await restored.ask('takeAll'), { bag: 64, vault: 0 }, 'every diamond can be taken')
  await command('stop -d restored/a')

  t.match(await command('demo'), /^PASSED:/m, 'the demo')
}

const packedIn = await temporaryDirectory(t)
const archive = join(packedIn, pack(packedIn).filename)
const manual = readFileSync(join(ROOT, 'docs/operations/deploying.md'), 'utf8')

for (const runtime of RUNTIMES) {
  const title = `${runtime.name} ${runtime.version}`
  t.test(title, { skip: whyMissing(runtime) }, async (t) => {
    t.ok(manual.includes(title), 'the manual names this version')
    const project = new ProjectFolder(t)
    project.write('game.js', readFileSync(programIn(import.meta.url, 'platforms/game-process')))
    project.write('mesh.key', randomBytes(32).toString('hex'))
    await play(t, project, await runtime.install(project, archive, t), runtime)
  })
}
