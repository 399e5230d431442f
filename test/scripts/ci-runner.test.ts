import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { judge } from '../../scripts/ci/judge.js'
import { Runner } from '../../scripts/ci/runner.js'
import { type Step, step, tests } from '../../scripts/ci/steps.js'
import { temporaryDirectory } from '../cli/harness.js'

async function run(t: Test, ...steps: Step[]) {
  const folder = await temporaryDirectory(t)
  const runner = new Runner({ folder, variables: { GIVEN: 'yes' }, say: () => {} })
  await runner.run([{ name: 'part', needs: [], steps }])
  return { folder, runner }
}

t.test('a failed step keeps its history, says how to repeat it, and stops no other', async (t) => {
  const command = 'echo moves > "$TMPDIR/history"; echo "repeat: one seed" >&2; exit 3'
  const { folder, runner } = await run(
    t,
    { ...step('bad', 600, command), evidence: 'TMPDIR' },
    step('good', 600, 'test "$GIVEN" = yes'),
  )
  t.has(runner, { passed: 1, failed: 1 })
  t.strictSame(readdirSync(folder), ['1-part'])
  t.equal(readFileSync(join(folder, '1-part/history'), 'utf8'), 'moves\n')
  const [head, ...advice] = runner.failures[0]!.split(/\n +/)
  t.match(head, /^FAILED {2}bad \(exit code 3,/)
  t.strictSame(advice, [
    `output and histories: ${join(folder, '1-part')}`,
    'repeat: one seed',
    `repeat the step: ${command}`,
  ])
})

t.test('a part runs beside the one that it names', async (t) => {
  const folder = await temporaryDirectory(t)
  const runner = new Runner({ folder, variables: { SIGN: join(folder, 'sign') }, say: () => {} })
  await runner.run([
    { name: 'first', needs: [], steps: [step('waits', 120, 'until test -e "$SIGN"; do sleep 0.1; done')] },
    { name: 'second', needs: [], beside: 'first', steps: [step('signs', 120, 'touch "$SIGN"')] },
  ])
  t.has(runner, { passed: 2, failed: 0 })
})

t.test('a step that hangs fails', async (t) => {
  const { runner } = await run(t, step('hung', 0.1, 'sleep 600'))
  t.match(runner.failures, [/hung \(out of time/])
})

t.test('tests pass only if some ran, none failed, and no service was missing', async (t) => {
  const suite = tests('suite', 1)
  const summary = '# { total: 7, pass: 7 }'
  t.strictSame(judge(suite, 0, summary), { passed: 8, failed: 0, problem: undefined })
  t.strictSame(judge(suite, 1, '# { total: 7, pass: 5, fail: 2 }'), {
    passed: 5,
    failed: 3,
    problem: 'exit code 1',
  })
  t.has(judge(suite, 'SIGKILL', summary), { failed: 1, problem: 'ended by SIGKILL' })
  t.has(judge(suite, 0, ''), { failed: 1, problem: 'no test ran' })
  t.has(judge(suite, 0, `ok 1 # SKIP service missing: Redis\n${summary}`), {
    failed: 1,
    problem: 'service missing: Redis',
  })
  t.has(judge({ ...suite, objection: () => 'too little' }, 0, summary), { failed: 1, problem: 'too little' })
})
