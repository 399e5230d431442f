import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { formatHistory } from '../../src/chaos/core/history/history.js'
import { silo, temporaryDirectory } from '../cli/harness.js'
import { example } from './judge/example.js'

/** Writes a failing history, in which 4 items are lost, 5 appear from nowhere and two withdrawals are refused. */
async function writeHistory(t: Test, title: string): Promise<(extension: string) => string> {
  const directory = await temporaryDirectory(t)
  const refused = {
    type: 'withdraw',
    storage: 'vault',
    item: 'bread',
    amount: 1,
    mode: 'backed',
    outcome: 'failed',
    error: 'INSUFFICIENT_RIGHTS',
  } as const
  const { faults, operations, reads, run } = example({
    operations: [
      { ...refused, id: 's1-a' },
      { ...refused, id: 's1-b', start: 300, end: 310 },
    ],
    quantities: { bread: 821, gold: 5 },
  })
  const path = (extension: string) => join(directory, `run.${extension}`)
  writeFileSync(path('jsonl'), formatHistory([{ ...run, title }, ...faults, ...operations, ...reads]))
  return path
}

t.test(
  'a report leads with the items lost and duplicated, explains refusals and shows the sides of a split',
  async (t) => {
    const path = await writeHistory(t, 'planted')
    const { exitCode, stderr, stdout } = await silo(['chaos', 'report', path('jsonl'), '--json'])
    t.equal(exitCode, 1)
    t.match(JSON.parse(stdout).runs, [{ lost: 4, duplicated: 5 }])
    t.match(stderr, /^ {2}4 items lost, 5 duplicated\n/)
    t.match(
      stderr,
      '2 refused with INSUFFICIENT_RIGHTS (withdraw; 1 during faults): other servers held the rights',
    )
    const columns = [...stderr.matchAll(/^ {2}(?:pass|FAIL|nothing to check) +/gm)].map(
      ([start]) => start.length,
    )
    t.equal(new Set(columns).size, 1, 'the names of the checks line up')
    const page = readFileSync(path('html'), 'utf8')
    t.match(page, 'id="verdict"><b>4 items lost, 5 duplicated.</b>')
    t.match(page, /INSUFFICIENT_RIGHTS: other servers[^<]*<\/th><td>2<\/td><td>1<\/td>/)
    t.same(readFileSync(path('svg'), 'utf8').match(/side \w/g), ['side A', 'side B', 'side B'])
  },
)

t.test('a title with control characters gets its verdict and its report', async (t) => {
  const path = await writeHistory(t, 'a\u0000b\u001b[2Jc\uffff\ud800')
  const { exitCode, stderr } = await silo(['chaos', 'report', path('jsonl')])
  t.equal(exitCode, 1)
  t.match(stderr, /FAIL: .*run\.html/)
  t.match(readFileSync(path('svg'), 'utf8'), String.raw`a\u0000b\u001b[2Jc\uffff\ud800`)
  t.equal(readFileSync(path('png')).toString('latin1', 1, 4), 'PNG')
})

t.test('a report that cannot be written does not cost the verdict', async (t) => {
  const path = await writeHistory(t, 'planted')
  mkdirSync(path('html'))
  const { stderr, stdout } = await silo(['chaos', 'report', path('jsonl'), '--json'])
  t.match(stderr, 'the report could not be written')
  t.match(JSON.parse(stdout).runs, [{ verdict: 'fail', report: null }])
})
