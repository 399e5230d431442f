import type { RunOptions } from './options.js'

/** Clocks may differ but do not jump, since a rollback selects operations by their times. */
export function forRollbacks(options: RunOptions): RunOptions {
  return {
    ...options,
    strangeOffsetsMs: [],
    faults: options.faults.filter(({ kind }) => kind !== 'clock-jump'),
  }
}
