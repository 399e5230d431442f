import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import t from 'tap'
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

const AS_PROCESS_1 = ['--map-root-user', '--pid', '--fork', '--kill-child']
const withoutNamespaces =
  spawnSync('unshare', [...AS_PROCESS_1, 'true']).status !== 0 && 'service missing: unshare'

t.test('process 1 of a container ends although a write hangs', { skip: withoutNamespaces }, async (t) => {
  const directory = await temporaryDirectory(t)
  execFileSync('mkfifo', [join(directory, 'fifo')])
  const program = `
    const { killProcess } = await import(${JSON.stringify(new URL('../../src/terminal/signals.js', import.meta.url))})
    void (await import('node:fs/promises')).open('fifo')
    killProcess()
    console.log('survived')`
  const words = [...AS_PROCESS_1, process.execPath, '--input-type=module', '-e', program]
  const ran = spawnSync('unshare', words, {
    cwd: directory,
    encoding: 'utf8',
    timeout: 30_000,
    killSignal: 'SIGKILL',
  })
  t.equal(ran.error, undefined)
  t.equal(ran.stdout, '')
  t.match(ran.stderr, /killProcess/)
})
