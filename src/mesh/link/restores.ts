/**
 * A restore of the whole mesh takes over the items of all other servers, so two restores of one mesh each hold all of
 * them, and a link between the two would add them up. A hello therefore names the restores that its server descends from,
 * newest first, as features.
 */

import { contentHash } from '../../base/util/content-hash.js'

/** A backup from before more restores than this counts as one of another history. */
export const MAX_RESTORES = 16
const FEATURE = 'restore:'

export function restoreFeatures(restores: readonly string[]): string[] {
  return restores.map((restore) => FEATURE + contentHash(restore).slice(0, 16))
}

/** Whether each of two servers went through a restore that the other does not descend from. */
export function haveDiverged(features: readonly string[], otherFeatures: readonly string[]): boolean {
  const [ours, theirs] = [features, otherFeatures].map((all) =>
    all.filter((each) => each.startsWith(FEATURE)),
  ) as [string[], string[]]
  return ours.length > 0 && theirs.length > 0 && !ours.includes(theirs[0]!) && !theirs.includes(ours[0]!)
}
