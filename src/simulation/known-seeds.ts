import type { Seed } from './run/campaign.js'

/** A seed that fails for a reason that is understood and not mended yet. */
export interface KnownSeed extends Seed {
  readonly invariant: string
  readonly reason: string
}

/**
 * Every other seed that fails turns a run red. Remove a line once its defect is mended; then the seed goes to
 * past-seeds.ts.
 */
export const KNOWN_SEEDS: readonly KnownSeed[] = [
  {
    seed: 11468156567552,
    workload: 'membership',
    invariant: 'W13',
    reason:
      'a new server has not yet heard that a retirement is over, and the successor has reused the cell of that fold. The ' +
      "server's quantity is right, but the checker knows folds only from their cells and counts the retired replica again",
  },
]

/** Why this seed is expected to break this invariant, if it is. */
export function knownReason({ workload, seed }: Seed, invariant: string): string | undefined {
  return KNOWN_SEEDS.find(
    (known) => known.workload === workload && known.seed === seed && known.invariant === invariant,
  )?.reason
}
