/** Runs the command lines of the units for a game and its backup, with the package installed only in the game's project. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { delimiter, join } from 'node:path'
import t, { type Test } from 'tap'
import { ROOT } from '../project.js'
import { until } from '../until.js'
import { temporaryDirectory } from './harness.js'

const NAME = 'zone-1'
const JOB = 'usr/local/bin/silo-mesh-backup'
const SYSTEM_PATH = ['/usr/bin', '/bin']
const skip =
  (process.platform !== 'linux' && 'the units are for Linux') ||
  (SYSTEM_PATH.some((folder) => existsSync(join(folder, 'silo-mesh'))) &&
    'silo-mesh is installed system-wide')

/** Lays a machine out as the page on deploying does, and returns the folder that stands for its root. */
async function machine(t: Test): Promise<string> {
  const root = await temporaryDirectory(t)
  const at = (path: string) => join(root, path)
  for (const folder of [
    'srv/game/node_modules',
    'etc/silo-mesh',
    'usr/local/bin',
    `var/backups/silo-mesh/${NAME}`,
  ])
    mkdirSync(at(folder), { recursive: true })
  symlinkSync(process.execPath, at('usr/local/bin/node'))
  symlinkSync(ROOT, at('srv/game/node_modules/silo-mesh'))
  symlinkSync(at('srv/game/node_modules/silo-mesh/deploy/silo-mesh-backup'), at(JOB))
  copyFileSync(join(ROOT, 'dist/docs/examples/game.js'), at('srv/game/game.mjs'))
  const files = {
    'srv/game/mesh.key': '07'.repeat(32),
    'srv/game/network.env': 'SILO_MESH_CLUSTER_ID=skyblock\nSILO_MESH_SECRET_FILE=mesh.key',
    [`etc/silo-mesh/${NAME}.env`]:
      'SILO_MESH_KIND=keeper\nSILO_MESH_LISTEN=127.0.0.1:0\nSILO_MESH_FOUND=true',
    [`etc/silo-mesh/${NAME}-backup.env`]: `BACKUP_FLAGS=--saves ${at('srv/game/data/saves')}`,
  }
  for (const [path, text] of Object.entries(files)) writeFileSync(at(path), text, { mode: 0o600 })
  return root
}

/** Starts a unit's command with the working directory and the variables that systemd would give it. */
function start(t: Test, root: string, unit: string) {
  const text = readFileSync(join(ROOT, `deploy/${unit}@.service`), 'utf8')
    .replaceAll('%i', NAME)
    .replaceAll('%S', '/var/lib')
    .replace(/=-?(?=\/(etc|srv|var)\/)/g, `=${root}`)
  const values = (key: string) => text.match(new RegExp(`(?<=^${key}=).*`, 'gm')) ?? []
  const assignments = [
    `PATH=${[join(root, 'usr/local/bin'), ...SYSTEM_PATH].join(delimiter)}`,
    ...values('Environment'),
    ...values('EnvironmentFile').flatMap((file) => readFileSync(file, 'utf8').split('\n')),
  ]
  const child = spawn('sh', ['-c', `exec ${values('ExecStart')[0]}`], {
    cwd: values('WorkingDirectory')[0] ?? root,
    env: Object.fromEntries(assignments.map((line) => line.split(/=(.*)/))),
  })
  t.teardown(() => void child.kill('SIGKILL'))
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (piece) => {
      output += piece
    })
  return { child, output: () => output, ended: once(child, 'close').then(([code]) => ({ code, output })) }
}

t.test(
  'the game runs, is backed up by the command of its package, and stops cleanly',
  { skip },
  async (t) => {
    const root = await machine(t)
    const game = start(t, root, 'silo-mesh-game')
    // A service has no input, so the game must outlive the end of it.
    game.child.stdin.end('ann\n')
    await until(() => game.output().includes('ann keeps') || game.child.exitCode !== null)
    t.match(game.output(), 'ann keeps 63')

    t.match(await start(t, root, 'silo-mesh-backup').ended, { code: 0, output: /^consistent/m })
    t.match(readdirSync(join(root, 'var/backups/silo-mesh', NAME)), [/^nightly-000001-\w+$/])
    game.child.kill('SIGTERM')
    t.match(await game.ended, { code: 0 })
  },
)

t.test('the job prefers the command on the PATH', { skip }, async (t) => {
  const root = await machine(t)
  writeFileSync(join(root, 'usr/local/bin/silo-mesh'), '#!/bin/sh\nexit 42\n', { mode: 0o755 })
  t.match(await start(t, root, 'silo-mesh-backup').ended, { code: 42 })
})

t.test('a copy of the job that finds no command names the remedy', { skip }, async (t) => {
  const root = await machine(t)
  rmSync(join(root, JOB))
  copyFileSync(join(ROOT, 'deploy/silo-mesh-backup'), join(root, JOB))
  t.match(await start(t, root, 'silo-mesh-backup').ended, {
    code: 127,
    output: /replace this copy with a link/,
  })
})
