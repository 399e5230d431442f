/**
 * A restore of the whole mesh reclaims the items of all other servers, so two restores of one mesh each hold all of
 * them, and a link between the two would add them up. A hello therefore names the restores that its server descends from,
 * newest first, as features.
 *
 * A server of the former mesh holds writes from after the backup, which would double or lose items in the restored one. The
 * restore can retire only those that the backup knows, so a hello also says where its server's data comes from.
 */

import { incarnationOfReplica, type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { contentHash } from '../../base/util/content-hash.js'
import { uuidV7Ms } from '../../base/util/uuid.js'
import { BACKEND_GROUP } from '../../consensus/home/core/other-homes.js'

/** A backup from before more restores than this counts as one of another history. */
export const MAX_RESTORES = 16
const RESTORE = 'restore:'
/** The server belongs to this Raft group, or has been linked with one of its members. */
export const GROUP = 'group:'
/** The server's directory is a copy or a backup of one that belonged to this group. */
const FORMER_GROUP = 'former-group:'
/** The server began this run without a write of any other, and has met no group since. */
export const BLANK = 'blank'

/** What a restore of version 0.7.0 or later records, so that every member can tell whom to admit. */
export interface RestoreTerms {
  /** The replica with which the mesh went on. Its name has the time of the restore. */
  readonly replica: ReplicaId
  /** The servers that come back from their own backups. */
  readonly kept: readonly string[]
  /** The Raft groups that the mesh had before. */
  readonly formerGroups: readonly string[]
}

const digestOf = (text: string) => contentHash(text).slice(0, 16)

export function restoreFeatures(restores: readonly string[]): string[] {
  return restores.map((restore) => RESTORE + digestOf(restore))
}

export function restoresIn(features: Iterable<string>): string[] {
  return [...features].filter((feature) => feature.startsWith(RESTORE))
}

export function groupFeature(groupId: string, isFormer: boolean): string {
  return (isFormer ? FORMER_GROUP : GROUP) + digestOf(groupId)
}

/** Returns undefined for a server that has data and knows no group. */
export function originIn(features: Iterable<string>): string | undefined {
  return [...features].find(
    (each) => each === BLANK || each.startsWith(GROUP) || each.startsWith(FORMER_GROUP),
  )
}

/** Whether each of two servers went through a restore that the other does not descend from. */
export function haveDiverged(features: readonly string[], otherFeatures: readonly string[]): boolean {
  const [ours, theirs] = [restoresIn(features), restoresIn(otherFeatures)]
  return ours.length > 0 && theirs.length > 0 && !ours.includes(theirs[0]!) && !theirs.includes(ours[0]!)
}

/** Whether a replica that is no member stems from the mesh as it was before the restore. `group` is the present one. */
export function isFromBefore(
  terms: RestoreTerms,
  group: string,
  { features, replicaId }: { readonly features: readonly string[]; readonly replicaId: ReplicaId },
): boolean {
  if (features.includes(restoreFeatures([terms.replica])[0]!)) return false
  if (terms.kept.includes(serverOfReplica(replicaId))) return false
  const origin = originIn(features)
  const isOf = (groupId: string) =>
    origin === groupFeature(groupId, false) || origin === groupFeature(groupId, true)
  // The group of a backend has the same id before and after a restore.
  if (origin === BLANK || (isOf(group) && !group.startsWith(BACKEND_GROUP))) return false
  if (!isOf(group) && terms.formerGroups.some(isOf)) return true
  // Only the clocks are left to go by, which is a guess.
  return beganMs(replicaId) < beganMs(terms.replica)
}

function beganMs(replica: ReplicaId): number {
  return uuidV7Ms(incarnationOfReplica(replica))
}
