import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { temporaryDirectory } from '../cli/harness.js'

const PROGRAM = fileURLToPath(new URL('./hung-disk-process.js', import.meta.url))
const skip = process.platform === 'win32' && 'Windows has no named pipes that block a thread'

t.test(
  'SIGTERM ends a game server although a write hangs, and the log says why',
  { skip, timeout: 120_000 },
  async (t) => {
    const directory = await temporaryDirectory(t)
    const fifo = join(directory, 'fifo')
    execFileSync('mkfifo', [fifo])
    const game = spawn(process.execPath, [PROGRAM, directory, fifo])
    t.teardown(() => game.kill('SIGKILL'))
    let log = ''
    game.stderr.on('data', (data) => {
      log += data
    })
    await once(game.stdout, 'data')
    game.kill('SIGTERM')
    t.strictSame(await once(game, 'close'), [null, 'SIGKILL'])
    t.match(log, /disk of this server has not answered for 18 s, so the node stops as if it had crashed/)
    t.ok(existsSync(join(directory, 'data/control.sock')), 'no synchronous removal has risked the thread')
  },
)

const SECRET = 'only in the memory of the process'
const AS_PROCESS_1 = ['--map-root-user', '--pid', '--fork', '--kill-child']
const withoutNamespaces =
  spawnSync('unshare', [...AS_PROCESS_1, 'true']).status !== 0 && 'service missing: unshare'

const moduleAt = (path: string) => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url).href)

/** Runs a program as process 1, with core files allowed, and a secret in its memory. */
async function runAsProcess1(t: Test, steps: string) {
  const cwd = await temporaryDirectory(t)
  execFileSync('mkfifo', [join(cwd, 'fifo')])
  const program = `
    const { killProcess } = await import(${moduleAt('platform/kill-process')})
    const { interruption } = await import(${moduleAt('terminal/signals')})
    const { DiskThread } = await import(${moduleAt('platform/disk-thread')})
    const { open } = await import('node:fs/promises')
    let seconds = 0
    interruption({ monotonicMs: () => 1000 * seconds++ })
    const signalTwice = () => ['SIGTERM', 'SIGTERM'].map((name) => process.emit(name, name))
    setInterval(() => undefined, 1000)
    ${steps}`
  const node = [process.execPath, '--input-type=module', '-e', program]
  const words = [...AS_PROCESS_1, 'sh', '-c', 'ulimit -c "$(ulimit -H -c)"; exec "$@"', 'sh', ...node]
  const env = { ...process.env, TEST_SECRET: SECRET }
  const ran = spawnSync('unshare', words, {
    cwd,
    env,
    encoding: 'utf8',
    timeout: 30_000,
    killSignal: 'SIGKILL',
  })
  const cores = readdirSync(cwd).filter((name) => name.startsWith('core'))
  return { ...ran, cores: cores.map((name) => readFileSync(join(cwd, name))) }
}

t.test(
  'a second signal ends process 1 of a container without a crash',
  { skip: withoutNamespaces },
  async (t) => {
    const { cores, status, stderr } = await runAsProcess1(t, "void open('.'); signalTwice()")
    t.same({ cores, status, stderr }, { cores: [], status: 143, stderr: '' })
  },
)

for (const steps of [
  "void open('fifo'); killProcess()",
  "void open('fifo'); signalTwice()",
  "void new DiskThread().call('openSync', 'fifo', 'r'); signalTwice()",
])
  t.test(
    `process 1 ends although a write hangs, and leaves no secret: ${steps}`,
    { skip: withoutNamespaces },
    async (t) => {
      const { cores, error, stderr } = await runAsProcess1(t, steps)
      t.equal(error, undefined)
      t.match(stderr, /killProcess/)
      t.notOk(cores.some((core) => core.includes(SECRET)))
    },
  )
