import type { CommandContext } from '../../terminal/context.js'
import { painter } from '../../terminal/output.js'
import type { History } from '../core/history/history.js'
import type { CheckVerdict } from '../core/judge/check.js'
import type { Verdict } from '../core/judge/judge.js'
import { describeTally } from '../core/judge/tally.js'
import { describePlayers, playerFiguresOf } from '../core/player-figures.js'
import { refusalsOf } from '../core/refusals.js'

const MAX_FINDINGS = 5
const TONES = { pass: 'good', fail: 'bad', unknown: 'doubtful', none: 'dim' } as const
const WORDS: Readonly<Record<CheckVerdict, string>> = {
  pass: 'pass',
  fail: 'FAIL',
  unknown: 'unknown',
  none: 'nothing to check',
}

/** Prints on stderr the items lost and duplicated, each check with its findings, the refusals and the verdict. */
export function printVerdict(
  { stderr, variables }: CommandContext,
  history: History,
  { verdict, checks, tally }: Verdict,
  path: string,
): void {
  const paint = painter(stderr, variables)
  stderr.write(`  ${paint(describeTally(tally), tally.lost + tally.duplicated > 0 ? 'bad' : 'strong')}\n`)
  for (const line of describePlayers(playerFiguresOf(history))) stderr.write(`  ${line}\n`)
  const width = Math.max(...checks.map((check) => WORDS[check.verdict].length))
  for (const { name, verdict, checked, findings } of checks) {
    stderr.write(`  ${paint(WORDS[verdict].padEnd(width), TONES[verdict])}  ${name} (${number(checked)})\n`)
    for (const { text } of findings.slice(0, MAX_FINDINGS)) stderr.write(`        ${text}\n`)
    if (findings.length > MAX_FINDINGS) stderr.write(`        and ${findings.length - MAX_FINDINGS} more\n`)
  }
  for (const { code, count, duringFaults, reason, types } of refusalsOf(history))
    stderr.write(
      `  ${number(count)} refused with ${code} (${types.join(', ')}; ${number(duringFaults)} during faults)${reason && `: ${reason}`}\n`,
    )
  const count = `${number(history.operations.length)} operations, ${history.faults.length} ${history.faults.length === 1 ? 'fault' : 'faults'}`
  stderr.write(`  ${paint(WORDS[verdict].toUpperCase(), TONES[verdict])}: ${count}; ${path}\n`)
}

function number(value: number): string {
  return value.toLocaleString('en')
}
