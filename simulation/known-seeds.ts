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
export const KNOWN_SEEDS: readonly KnownSeed[] = []

/** Why this seed is expected to break this invariant, if it is. */
export function knownReason({ workload, seed }: Seed, invariant: string): string | undefined {
  return KNOWN_SEEDS.find(
    (known) => known.workload === workload && known.seed === seed && known.invariant === invariant,
  )?.reason
}
