import { execFile } from 'node:child_process'
import { mkdir, writeFile } from 'node:fs/promises'
import { promisify } from 'node:util'
import t from 'tap'
import { ROOT } from '../project.js'
import { until } from '../until.js'
import { silo, temporaryDirectory } from './harness.js'
import { RunningHere } from './running-here.js'

const PATIENT = ['--timeout-ms', '60000']

t.test('an operator invites, revokes, rotates and removes', async (t) => {
  const root = await temporaryDirectory(t)
  const at = (server: string) => ['--data-dir', `${root}/${server}/data/${server}`]
  const ask = (...words: string[]) => silo([...words, ...at('one')])
  const invite = async (...words: string[]) =>
    JSON.parse((await ask('invite', '--json', ...PATIENT, ...words)).stdout)
  const join = (token: string, server: string) =>
    new RunningHere(t, ['join', token, '--server', server, '--json', ...at(server)])
  const isListed = (row: RegExp) => until(async () => row.test((await ask('members')).stdout))
  await ask('init', '--cluster', 'sky', '--server', 'one', '--listen', '127.0.0.1:0')
  const one = new RunningHere(t, ['up', '--json', ...at('one')])
  await one.next()

  const revoked = await invite('--ttl', '15m')
  t.match((await ask('invite', 'list')).stdout, new RegExp(`${revoked.id}.*open.*voter.*1.*\\dm.*one`))
  t.match(await ask('invite', 'revoke', revoked.id, ...PATIENT), { exitCode: 0 })
  const refused = join(revoked.token, 'two')
  t.equal(await refused.exit, 77)
  t.match(refused.stderr, /was revoked.*\n\(JOIN_REFUSED, not retryable\)/)

  const two = join((await invite('--role', 'member')).token, 'two')
  await isListed(/two.*alive.*member/)
  t.match((await ask('key', 'rotate', ...PATIENT)).stdout, /of 2 servers have generation 1/)
  await until(async () => (await ask('key', 'show')).stdout.startsWith('2 of 2'))
  const map = join((await invite('--role', 'observer')).token, 'map')
  await map.next()
  t.match(await silo(['storage', 'deposit', 'vault', 'dirt', '1', ...at('map')]), {
    exitCode: 77,
    stderr: /observer/,
  })

  t.match(
    (await ask('members', 'remove', 'two', '--yes', ...PATIENT)).stdout,
    /removed two.*\n1 of 1 servers have generation 2/,
  )
  await until(async () => /was retired while it was away/.test(two.stderr))
  t.equal(await two.interrupt(), 0)
  const back = join((await invite()).token, 'two')
  await isListed(/two.*alive.*voter/)

  const cwd = `${root}/one/plugins/shop`
  await mkdir(cwd, { recursive: true })
  await writeFile(`${cwd}/config.json`, '{ "of": "another program" }')
  const { stdout } = await promisify(execFile)(
    process.execPath,
    [`${ROOT}/bin/silo-mesh.js`, 'status', '--json'],
    { cwd },
  )
  t.match(JSON.parse(stdout), { server_id: 'one' }, 'commands search upward for the config')
  for (const server of [back, map, one]) t.equal(await server.interrupt(), 0)
})
