import { CHECKS, type Problem } from './checks.js'
import type { HealthFacts } from './health-facts.js'

/** In order of severity. The index is the exit code of `doctor` and the value of the metric. */
export const VERDICTS = ['healthy', 'warning', 'failure'] as const

export interface Finding extends Problem {
  readonly check: string
}

export interface Health<Found extends Finding = Finding> {
  readonly verdict: (typeof VERDICTS)[number]
  /** Failures come first. */
  readonly findings: readonly Found[]
}

/** A retired server hears nobody, so the other checks would describe a mesh that is in fact well. */
const CHECKS_WHEN_RETIRED: ReadonlySet<string> = new Set<keyof typeof CHECKS>([
  'journal',
  'identity',
  'links',
  'saves',
  'disk',
])

/** Judges by what one server knows. */
export function judge(facts: HealthFacts): Health {
  const checks = Object.entries(CHECKS).filter(
    ([check]) => !facts.isRetired || CHECKS_WHEN_RETIRED.has(check),
  )
  return healthOf(checks.flatMap(([check, run]) => [...run(facts)].map((problem) => ({ check, ...problem }))))
}

export function healthOf<Found extends Finding>(found: readonly Found[]): Health<Found> {
  const findings = found.toSorted(
    (left, right) => VERDICTS.indexOf(right.severity) - VERDICTS.indexOf(left.severity),
  )
  return { verdict: findings[0]?.severity ?? 'healthy', findings }
}
