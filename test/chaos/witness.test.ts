import { readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { isOperation } from '../../src/chaos/core/history/records.js'
import { readWitnessLog } from '../../src/chaos/core/history/witness-log.js'
import { Witness } from '../../src/chaos/servers/witness.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { temporaryDirectory } from '../cli/harness.js'
import { change } from './judge/small-history.js'

t.test('a process that dies in the middle of a line leaves nothing false in its witness log', async (t) => {
  const { disk } = createRealEnvironment()
  const path = `${await temporaryDirectory(t)}/witness.log`
  const intent = (id: string) => change(3, { id, outcome: 'unknown' })
  const outcomes = (text: string) =>
    readWitnessLog(text)
      .filter(isOperation)
      .map(({ outcome }) => outcome)
  const witness = await Witness.open(disk, path, () => 0)
  await witness.write(intent('s1-1'), intent('s1-2'), intent('s1-3'))
  await witness.write({ id: 's1-1', outcome: 'ok' }, { id: 's1-2', outcome: 'failed' })
  const whole = await readFile(path, 'utf8')
  const truth = ['ok', 'failed', 'unknown']
  t.strictSame(outcomes(whole), truth)
  const cuts = Array.from({ length: whole.length }, (_, length) => outcomes(whole.slice(0, length)))
  t.ok(cuts.every((cut) => cut.every((outcome, place) => outcome === 'unknown' || outcome === truth[place])))
  await writeFile(path, `${whole}{"id":"s1-3","outc`)
  const next = await Witness.open(disk, path, () => 0)
  await next.write(intent('s1-4'))
  t.equal((await next.read()).length, 4, 'the torn line swallows no other')
})
