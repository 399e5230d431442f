/** The command line of the rights explorer; see docs/internals/explorer.md. */
import { parseArgs } from 'node:util'
import { EXCUSES } from '../simulation/rights/excuses.js'
import { explore, kindOf, shrunk } from '../simulation/rights/explore.js'
import { historyText, parseHistory } from '../simulation/rights/history.js'
import { type Outcome, play } from '../simulation/rights/play.js'

const { values: flags } = parseArgs({
  options: {
    seed: { type: 'string', default: '1' },
    histories: { type: 'string', default: '5000' },
    findings: { type: 'string', default: '1' },
    unexcused: { type: 'string', default: '' },
    'lose-log': { type: 'boolean', default: false },
    replay: { type: 'string' },
  },
})

const unexcused = flags.unexcused.split(',').filter(Boolean)
if (!unexcused.every((name) => name in EXCUSES))
  throw new RangeError(`--unexcused: some of ${Object.keys(EXCUSES).join(',')} expected`)
const excuses = Object.fromEntries(Object.entries(EXCUSES).filter(([name]) => !unexcused.includes(name)))

function count(flag: 'findings' | 'histories' | 'seed'): number {
  const number = Number(flags[flag])
  if (!Number.isSafeInteger(number) || number < 1)
    throw new RangeError(`--${flag}: a whole number above 0 expected`)
  return number
}

function describe(outcome: Outcome): string {
  return `${kindOf(outcome)}: ${outcome.failure?.message ?? 'no failure without an excuse'}; ${outcome.mesh}`
}

async function replay(text: string): Promise<boolean> {
  const history = parseHistory(text)
  const outcome = await play(() => history, {
    excuses,
    afterStep: (taken, mesh) => console.log(`${historyText(taken.slice(-1)).padEnd(16)} ${mesh}`),
  })
  for (const name of outcome.excused) console.log(`excused as ${name}`)
  console.log(describe(outcome))
  return outcome.failure === undefined
}

async function search(): Promise<boolean> {
  const before = process.cpuUsage()
  const { excused, findings, histories, totals, withHole } = await explore({
    seed: count('seed'),
    histories: count('histories'),
    maxFindings: count('findings'),
    losesLog: flags['lose-log'],
    excuses,
  })
  const { system, user } = process.cpuUsage(before)
  console.log(`${histories} histories, ${Math.round((1e6 * histories) / (system + user))} in a second of CPU`)
  console.log(
    `${withHole} met a known hole; the total at rest was compared in ${totals.all}, of which ${totals.withHole} met one`,
  )
  for (const [name, { count, first }] of excused)
    console.log(`excused as ${name}: ${count}, first in history ${first}`)
  for (const finding of findings) {
    const outcome = await shrunk(finding, excuses)
    console.log(`\nhistory ${finding.number}: ${describe(outcome)}`)
    console.log(
      `  npm run explore --${flags.unexcused && ` --unexcused ${flags.unexcused}`} --replay '${historyText(outcome.history)}'`,
    )
  }
  return findings.length === 0
}

process.exitCode = (await (flags.replay === undefined ? search() : replay(flags.replay))) ? 0 : 1
