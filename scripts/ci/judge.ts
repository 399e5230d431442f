import type { Step } from './steps.js'

/** The exit code of `timeout` when the time is up. */
const OUT_OF_TIME = 124

export interface Verdict {
  /** The step counts once, and so does each of its assertions. */
  readonly passed: number
  readonly failed: number
  readonly problem: string | undefined
}

/** Judges a step by its output and by how it ended, which is an exit code or the name of a signal. */
export function judge(step: Step, ending: number | string, output: string): Verdict {
  // The test runner ends with "# { total: 1203, pass: 1200, fail: 3 }", unless it was killed.
  const summary = (step.hasAssertions && output.match(/^# \{ total: .*$/gm)?.at(-1)) || ''
  const passed = Number(/\bpass: (\d+)/.exec(summary)?.[1] ?? 0)
  const failed = Number(/\bfail: (\d+)/.exec(summary)?.[1] ?? 0)
  const problem =
    problemOfEnding(ending) ??
    (step.hasAssertions ? problemOfTests(passed, failed, output) : undefined) ??
    step.objection?.(output)
  return problem === undefined
    ? { passed: passed + 1, failed, problem }
    : { passed, failed: failed + 1, problem }
}

function problemOfEnding(ending: number | string): string | undefined {
  if (typeof ending === 'string') return `ended by ${ending}`
  if (ending === OUT_OF_TIME) return 'out of time'
  return ending === 0 ? undefined : `exit code ${ending}`
}

function problemOfTests(passed: number, failed: number, output: string): string | undefined {
  if (failed > 0) return 'an assertion failed'
  // Elsewhere a test whose server is missing is skipped. Here all of them must run.
  const missing = new Set(output.match(/service missing:.*/g))
  if (missing.size > 0) return [...missing].join('; ')
  return passed === 0 ? 'no test ran' : undefined
}
