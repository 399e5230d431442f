import type { History } from '../history/history.js'

/** 'none' means that the check had nothing to look at, which does not affect the overall verdict. */
export type CheckVerdict = 'pass' | 'fail' | 'unknown' | 'none'

export interface Finding {
  /** The description, which names the operations involved. */
  readonly text: string
  /** The numbers of their lines in the history. */
  readonly lines: readonly number[]
}

export interface CheckResult {
  readonly name: string
  readonly verdict: CheckVerdict
  /** How many operations, items or reads it has looked at. */
  readonly checked: number
  readonly findings: readonly Finding[]
}

export type Check = (history: History) => CheckResult

/** The most operations that a finding names. */
export const MAX_NAMED = 6

export function failIfAny(name: string, checked: number, findings: readonly Finding[]): CheckResult {
  const verdict = findings.length > 0 ? 'fail' : checked > 0 ? 'pass' : 'none'
  return { name, verdict, checked, findings }
}

/** Lists the first few operations in the form `s2-17 (withdraw, line 80)`. */
export function named(
  operations: readonly { readonly id: string; readonly type: string; readonly line: number }[],
): string {
  const names = operations.slice(0, MAX_NAMED).map(({ id, type, line }) => `${id} (${type}, line ${line})`)
  const rest = operations.length - names.length
  return names.join(', ') + (rest > 0 ? ` and ${rest} more` : '')
}

export function linesOf(operations: readonly { readonly line: number }[]): number[] {
  return operations.slice(0, MAX_NAMED).map(({ line }) => line)
}
