import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import { temporaryDirectory } from './harness.js'
import { servedAlone } from './served.js'

t.test('commands that read storages warn once unless the server is ready', async (t) => {
  const { node, run } = await servedAlone(t)
  await node.ready
  const directory = await temporaryDirectory(t)
  const warningsOf = async (...words: string[]) => {
    const { exitCode, stderr, stdout } = await run(words)
    t.equal(exitCode, 0, words.join(' '))
    if (words.includes('--json')) JSON.parse(stdout)
    return stderr.match(/(?<=^warning: this server is )(still )?\w+/gm) ?? []
  }
  const pretend = (value: string) =>
    Object.defineProperty(coreOf(node).readiness, 'standing', { value, configurable: true })
  t.same(await warningsOf('storage', 'list'), [])
  pretend('loading')
  for (const words of [
    ['storage', 'show', 'v9'],
    ['storage', 'show', 'v9', '--json'],
    ['storage', 'take', 'v9', 'dirt', '5', '--timeout-ms', '1'],
    ['storage', 'list'],
    ['storage', 'export', '-o', `${directory}/rows.csv`],
    ['backup', 'create', `${directory}/backup`],
    ['conflict', 'list'],
  ])
    t.same(await warningsOf(...words), ['still loading'])
  t.same(await warningsOf('status'), [])
  for (const standing of ['alone', 'refused']) {
    pretend(standing)
    t.same(await warningsOf('storage', 'list'), [standing])
  }
})
