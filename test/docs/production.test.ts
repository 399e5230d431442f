import { type ChildProcessWithoutNullStreams, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFile, mkdir, mkdtemp, readFile, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import pg from 'pg'
import t, { type Test } from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { SHARED_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'

const PREFIX = `silo_production_${process.pid}_`
const DATABASES = ['game', 'rehearsal', 'restored', 'moved', 'staging']

/** The blocks of commands, with this machine's ports and databases in place of those of the page. */
async function commandsOfPage(): Promise<string[]> {
  const files = ['docs/guide/production.md', 'docs/guide/save-stores.md']
  let page = (await Promise.all(files.map((file) => readFile(join(ROOT, file), 'utf8')))).join('')
  for (const address of ['127.0.0.1:9464', ...[1, 2, 3, 4].map((host) => `10.0.0.${host}:7001`)])
    page = page.replaceAll(address, `127.0.0.1:${await freePort()}`)
  const server = SHARED_URL.slice(0, SHARED_URL.lastIndexOf('/') + 1)
  return [...page.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block]) =>
    block!
      .replace(/(db\.internal\/|postgres |#\/)(game|rehearsal|restored|moved|staging)\b/g, `$1${PREFIX}$2`)
      .replaceAll(/postgres:\/\/game@(new-)?db\.internal\//g, server),
  )
}

/** A project with the page's programs, whose first server has that name. */
async function project(t: Test, first: string) {
  const cwd = await mkdtemp(join(tmpdir(), 'silo-production-'))
  let servers: ChildProcessWithoutNullStreams[] = []
  const launched: ChildProcessWithoutNullStreams[] = []
  t.teardown(async () => {
    for (const server of launched) server.kill('SIGKILL')
    const admin = new pg.Pool({ connectionString: SHARED_URL })
    for (const name of DATABASES) await admin.query(`drop database if exists ${PREFIX}${name} with (force)`)
    await admin.end()
    await rm(cwd, { recursive: true })
  })
  await mkdir(join(cwd, 'node_modules/.bin'), { recursive: true })
  await symlink(ROOT, join(cwd, 'node_modules/silo-mesh'))
  await symlink(join(ROOT, 'bin/silo-mesh.js'), join(cwd, 'node_modules/.bin/silo-mesh'))
  for (const name of ['game', 'carry-over'])
    await copyFile(join(ROOT, `dist/docs/examples/${name}.js`), join(cwd, `${name}.mjs`))
  const blocks = (await commandsOfPage()).map((block) => block.replaceAll('zone-1', first))
  const [settings, starts, look, backup, rehearsal, restore, ...nextSteps] = blocks
  const run = async (block = '') => (await promisify(execFile)('bash', ['-e', '-c', block], { cwd })).stdout
  const launch = (block = '') => {
    const server = spawn('bash', ['-e', '-c', block.replace(/\bnode /, 'exec node ')], { cwd })
    server.stderr.resume()
    launched.push(server)
    return server
  }
  const start = () => {
    servers = starts!.trim().split('\n').map(launch)
    const lookAtAll = () =>
      run(look).then(
        (text) => (/zone-4/.test(text) ? text : ''),
        () => '',
      )
    return until(lookAtAll, { stepMs: 1_000 })
  }
  const play = async (server = servers[3]!) => {
    server.stdin.write('ann\n')
    return String(await once(server.stdout, 'data'))
  }
  const stop = (running = servers) =>
    Promise.all(running.map(async (server) => (server.kill() ? (await once(server, 'exit'))[0] : undefined)))
  return { settings, backup, rehearsal, restore, nextSteps, launch, play, run, start, stop }
}

t.test('the commands of the page on production run', { skip: withoutPostgres }, async (t) => {
  const { backup, play, rehearsal, restore, run, settings, start, stop } = await project(t, 'zone-1')
  await run(settings)
  t.match(await start(), /healthy.*#token=/s)
  t.equal(await play(), 'ann keeps 63\n')
  t.match(await run(backup), /^consistent/m)
  await run(rehearsal)
  t.equal(await play(), 'ann keeps 62\n')

  t.same(await stop(), [0, 0, 0, 0])
  await run(restore)
  await start()
  t.equal(await play(), 'ann keeps 62\n')
  t.match(await run('npx silo-mesh storage show bank:ann -d data/zone-4'), /diamond\W+2\b/)
})

t.test(
  'a lone server grows, moves its database and gets a staging copy',
  { skip: withoutPostgres },
  async (t) => {
    const { backup, launch, nextSteps, play, run, start, stop } = await project(t, 'local')
    const [settings, carryOver, useDatabase, forget, move, stage, useCopy, ...others] = nextSteps
    t.same(others, [])
    const confirm = (command: string, refusal: unknown) =>
      run(command.replace('<id>', /use-store (\S+)/.exec(String(refusal))![1]!))
    const alone = launch('node game.mjs')
    t.equal(await play(alone), 'ann keeps 63\n')
    await stop([alone])

    await run(settings)
    const carrier = launch(carryOver)
    const carried = once(carrier, 'exit')
    await confirm(useDatabase!, await once(carrier.stdout, 'data'))
    t.equal((await carried)[0], 0)
    await start()
    await run(forget)
    t.equal(await play(), 'ann keeps 62\n')
    t.match(await run(backup), /^consistent/m)

    await stop()
    await run(move)
    await start()
    t.equal(await play(), 'ann keeps 61\n')
    t.match(await run('npx silo-mesh storage show bank:ann -d data/zone-4'), /diamond\W+3\b/)

    const staging = launch(stage)
    await confirm(useCopy!, await play(staging))
    t.equal(await play(staging), 'ann keeps 60\n')
    t.equal(await play(), 'ann keeps 60\n')
  },
)
