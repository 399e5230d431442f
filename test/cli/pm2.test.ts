import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { programIn, ROOT } from '../project.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'

const PM2 = process.env.SILO_TEST_PM2
const skip = PM2 ? false : 'service missing: SILO_TEST_PM2 does not name bin/pm2'

t.test(
  "with the manual's settings, PM2 restarts a killed server, but none that has left",
  { skip },
  async (t) => {
    const manual = await readFile(`${ROOT}/docs/operations/deploying.md`, 'utf8')
    const root = await temporaryDirectory(t)
    const [one, two] = [`${root}/one`, `${root}/two`]
    await json(['init', '--cluster', 'sky', '--server', 'one', '--listen', '127.0.0.1:0', '-d', one])
    await new Running(t, ['up', '--json', '-d', one]).next()
    const { token } = await json(['invite', '-d', one])
    const entering = new Running(t, ['join', '-', '--server', 'two', '--json', '-d', two], {}, `${token}\n`)
    await entering.next()
    const isReady = async () =>
      /"standing": ?"ready"/.test((await silo(['status', '--json', '-d', two])).stdout)
    await until(isReady)
    await silo(['stop', '-d', two])
    t.equal(await entering.exit, 0)

    const app = {
      name: 'two',
      script: programIn(import.meta.url, 'program-process'),
      args: ['up', '-d', two, ...manual.match(/--exit-code-after-leave \d+/)![0].split(' ')],
      kill_timeout: Number(manual.match(/`kill_timeout: (\d+)`/)![1]),
      stop_exit_codes: JSON.parse(manual.match(/`stop_exit_codes: (\[.*?\])`/)![1]!),
    }
    await writeFile(`${root}/apps.json`, JSON.stringify({ apps: [app] }))
    const env = {
      ...process.env,
      PM2_HOME: `${root}/pm2`,
      PM2_DISCRETE_MODE: 'true',
      PM2_DISABLE_VERSION_CHECK: 'true',
    }
    const pm2 = (...words: string[]) =>
      spawn(process.execPath, [PM2!, ...words], { cwd: root, env, stdio: ['ignore', 'pipe', 'inherit'] })
    const describe = async () => {
      const [{ pid, pm2_env }] = JSON.parse((await pm2('jlist').stdout.toArray()).join(''))
      return { pid, status: pm2_env.status, restarts: pm2_env.restart_time, exitCode: pm2_env.exit_code }
    }
    const manager = pm2('start', 'apps.json', '--no-daemon')
    const ended = once(manager, 'exit')
    manager.stdout.resume()
    try {
      await until(isReady)
      process.kill((await describe()).pid, 'SIGKILL')
      await until(async () => (await describe()).restarts, { is: 1 })
      await until(isReady)
      await until(async () => (await silo(['leave', '-d', two])).exitCode, { is: 0 })
      await until(async () => (await describe()).status, { is: 'stopped' })
      t.match(await describe(), { exitCode: app.stop_exit_codes[0], restarts: 1 })
    } finally {
      manager.kill('SIGINT')
      await ended
    }
  },
)

t.test('an impossible exit code is refused', async (t) => {
  for (const code of ['256', 'left'])
    t.match(await silo(['up', '--exit-code-after-leave', code]), { exitCode: 64, stderr: /from 0 to 255/ })
})
