import { readdirSync, readFileSync } from 'node:fs'
import t from 'tap'
import { json, silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'
import { RunningHere } from './running-here.js'

t.test('a server hides the token that it was given', { skip: process.platform !== 'linux' }, async (t) => {
  const root = await temporaryDirectory(t)
  const [one, two] = [
    ['--data-dir', `${root}/one`],
    ['--data-dir', `${root}/two`],
  ] as const
  await json(['init', '--cluster', 'sky', '--server', 'one', '--listen', '127.0.0.1:0', ...one])
  await new RunningHere(t, ['up', '--json', ...one]).next()
  const { stderr: advice, stdout } = await silo(['invite', ...one])
  t.match(advice, /silo-mesh join - --server/)

  const second = new Running(t, ['join', stdout.trim(), '--server', 'two', '--json', ...two])
  t.match(await second.next(), { server_id: 'two' })
  const listed = readFileSync(`/proc/${second.child.pid}/cmdline`, 'utf8').replaceAll('\0', '')
  t.equal(listed, `silo-mesh join - --server two --json ${two.join(' ')}`)
})

t.test('a secret that would stay in the process list is refused before anything is written', async (t) => {
  const root = await temporaryDirectory(t)
  const where = ['--server', 'two', '--data-dir', root]
  for (const script of [
    'silo-mesh',
    '"silo-mesh"',
    "'silo-mesh'",
    'silo-mesh join $TOKEN',
    'cd data && silo-mesh join sesame',
  ]) {
    const variables = { npm_command: 'exec', npm_lifecycle_script: script }
    t.match(await silo(['join', 'sesame', ...where], { variables }), {
      exitCode: 64,
      stderr: /^(?!.*sesame).*npx would show the token/s,
    })
  }
  t.match(
    await silo(['init', '--cluster', 'sky', '--backend', 'postgres://db/game?password=sesame', ...where]),
    {
      exitCode: 64,
      stderr: /^(?!.*sesame).*SILO_MESH_BACKEND_PASSWORD/s,
    },
  )
  t.same(readdirSync(root), [])
})
