import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { formatHistory } from '../../src/chaos/core/history/history.js'
import { SCENARIOS } from '../../src/chaos/scenarios/all.js'
import { example } from '../chaos/judge/example.js'
import { silo, temporaryDirectory } from './harness.js'

t.test('the scenarios are listed', async (t) => {
  const { exitCode, stdout } = await silo(['chaos', 'list', '--json'])
  t.equal(exitCode, 0)
  t.same(
    JSON.parse(stdout),
    SCENARIOS.map(({ name, title }) => ({ name, title })),
  )
  t.equal(new Set(SCENARIOS.map(({ name }) => name)).size, SCENARIOS.length)
})

t.test('what cannot be played is refused before anything starts', async (t) => {
  const directory = await temporaryDirectory(t)
  const file = (name: string, text: string) => {
    const path = join(directory, name)
    writeFileSync(path, text)
    return path
  }
  const refusal = async (...words: string[]) => {
    const { exitCode, stderr } = await silo(['chaos', ...words])
    return [exitCode, stderr] as const
  }
  t.match(await refusal('run', 'no-such'), [2, /there is no scenario no-such; there are halves, /])
  t.match(await refusal('run', './none.js'), [2, /none\.js cannot be loaded: Cannot find module/])
  const nothing = file('nothing.mjs', 'export const x = 1')
  t.match(await refusal('run', nothing), [2, /its default export must have a name/])
  const broken = file('broken.mjs', 'export default {')
  t.match(await refusal('run', broken), [2, /broken\.mjs cannot be loaded: Unexpected/])
  t.match(await refusal('run'), [64, /name one or more scenarios, or give --all/])
  t.match(await refusal('run', 'halves', '--all'), [64, /or give --all/])
  t.match(await refusal('run', 'halves', '--servers', '1'), [64, /a whole number from 2 to 30/])
  t.match(await refusal('report', join(directory, 'none.jsonl')), [2, /there is no file/])
  t.match(await refusal('run', 'lost-backend'), [2, /lost-backend needs --backend/])
  t.match(await refusal('run', 'bridge', '--backend', 'redis'), [2, /bridge needs links/])
  const cut = file('cut.jsonl', '{"type":"run"}\n{"type":"depo')
  t.match(await refusal('report', cut), [2, /cut\.jsonl: line 2 is no line of a history/])
})

t.test('an unknown key of a scenario causes a warning that names testGame', async (t) => {
  const path = join(await temporaryDirectory(t), 'mine.mjs')
  // The missing backend ends both commands before a server starts.
  writeFileSync(path, "export default { name: 'mine', title: '', needs: 'backend', game: {}, run() {} }")
  const { stderr } = await silo(['chaos', 'run', path])
  t.match(stderr, /^warning: the scenario mine .* ignored: "game"\. .*testGame.*\n.*mine needs --backend/)
  t.notMatch((await silo(['chaos', 'run', ...SCENARIOS.map(({ name }) => name)])).stderr, /warning/)
})

t.test('two runs are compared', async (t) => {
  const directory = await temporaryDirectory(t)
  const paths = [example(), example({ quantities: { gold: 1 } })].map(
    ({ faults, operations, reads, run }, index) => {
      const path = join(directory, `${index}.jsonl`)
      const slower = operations.map((each) => ({ ...each, end: each.end! + 5 * index }))
      writeFileSync(path, formatHistory([run, ...faults, ...slower, ...reads]))
      return path
    },
  )
  const { stdout } = await silo(['chaos', 'compare', ...paths])
  t.match(stdout, /verdict\W+pass\W+fail/)
  t.notMatch(stdout, /backlog_ms\W+0/, 'a wait that no run has recorded is not shown as none')
  t.match(stdout, /deposit_p50_ms\W+5\W+10\W+2\.00/)
})
