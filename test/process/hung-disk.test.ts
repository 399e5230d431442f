import { execFileSync, spawn } from 'node:child_process'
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
