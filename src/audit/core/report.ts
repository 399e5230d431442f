import type { ListedCell } from './cell-scan.js'
import type { OwnVerdict, Place } from './survey.js'

/**
 * The result of comparing this server with another:
 * - 'equal': everything that both hold is identical.
 * - 'differs': they have seen the same writes but have different state, which indicates a fault.
 * - 'undecided': the comparison did not finish in time, because the other server did not answer or the two never
 *   stood at the same point of some replica.
 * - 'unreachable': there is no link to the other server.
 */
export type ComparisonOutcome = 'equal' | 'differs' | 'undecided' | 'unreachable'

/** A replica of which two servers know the same writes and have unequal cells. */
export interface Difference extends Place {
  /** Some of the cells, as one of the two has them; empty when they changed too fast to be compared. */
  readonly cells: readonly ListedCell[]
}

export interface ServerFindings {
  readonly server: string
  readonly outcome: ComparisonOutcome
  readonly differences: readonly Difference[]
  /** What could not be compared. */
  readonly undecided: readonly Place[]
  /** Undefined when it did not answer. */
  readonly verdict: OwnVerdict | undefined
}

/**
 * The verdict of an audit. 'mismatch' means that something is certainly wrong. 'incomplete' means that no fault was
 * found, but not everything could be compared.
 */
export type AuditOutcome = 'balanced' | 'mismatch' | 'incomplete'

/** Derives the audit's outcome from this server's own verdict and the findings about all others. */
export function concludeAudit(own: OwnVerdict | undefined, others: readonly ServerFindings[]): AuditOutcome {
  const verdicts = [own, ...others.map(({ verdict }) => verdict)]
  const isWrong = verdicts.some(
    (verdict) => verdict && (verdict.wrongCount > 0 || verdict.altered.length > 0),
  )
  if (isWrong || others.some(({ outcome }) => outcome === 'differs')) return 'mismatch'
  const isComplete =
    verdicts.every((verdict) => verdict) && others.every(({ outcome }) => outcome === 'equal')
  if (!isComplete) return 'incomplete'
  // All have seen the same writes: no missing write can explain an overdraw.
  return verdicts.some((verdict) => verdict!.overdrawnCount > 0) ? 'mismatch' : 'balanced'
}
