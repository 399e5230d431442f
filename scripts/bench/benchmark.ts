import type { Report } from './report.js'
import type { Workplace } from './workplace.js'

export interface BenchmarkContext {
  readonly report: Report
  readonly workplace: Workplace
  /** How long to measure. At least one round is always made, and a round begun is finished. */
  readonly seconds: number
  /** The values of the benchmark's own flags. */
  readonly flags: Readonly<Record<string, string | undefined>>
}

/** A flag has a value that the benchmark does not know. */
export class UsageError extends Error {}

export interface Benchmark {
  readonly description: string
  readonly defaultSeconds: number
  /** The help text of each flag that only this benchmark has. */
  readonly flags?: Readonly<Record<string, string>>
  /** Resolves to the object that `--json` prints. Rejects when what was measured turned out wrong. */
  run(context: BenchmarkContext): Promise<Readonly<Record<string, unknown>>>
}
