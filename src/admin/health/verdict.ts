import type { HealthFacts } from '../../node/status/health-facts.js'
import { CHECKS, type Problem } from './checks.js'

/** In order of severity. The index is the exit code of `doctor` and the value of the metric. */
export const VERDICTS = ['healthy', 'warning', 'failure'] as const

export interface Finding extends Problem {
  readonly check: string
}

export interface Health {
  readonly verdict: (typeof VERDICTS)[number]
  /** Failures come first. */
  readonly findings: readonly Finding[]
}

export function judge(facts: HealthFacts): Health {
  const findings = Object.entries(CHECKS)
    .flatMap(([check, run]) => [...run(facts)].map((problem): Finding => ({ check, ...problem })))
    .sort((left, right) => VERDICTS.indexOf(right.severity) - VERDICTS.indexOf(left.severity))
  return { verdict: findings[0]?.severity ?? 'healthy', findings }
}
