import type { GroupAdvertisement } from './group-advertisement.js'

/** A linked server that belongs to another strong group of the same mesh. */
export interface OtherMember {
  readonly serverId: string
  readonly groupId: string
}

/**
 * Lists the linked servers in another group, which is an error. Ended groups are ignored, since their members are
 * leaving them.
 */
export function membersOfOthers(
  own: string,
  advertisements: ReadonlyMap<string, GroupAdvertisement>,
  ended: readonly string[],
): OtherMember[] {
  if (own === '') return []
  return [...advertisements].flatMap(([serverId, { groupId }]) =>
    groupId === '' || groupId === own || ended.includes(groupId) ? [] : [{ serverId, groupId }],
  )
}

/**
 * Whether `group` prevails when it meets `other`. A group that is in use wins over one that is not. Ties are broken by the
 * number of members that it has had with disks, then by those without, and then by the lower id.
 *
 * Each group records its count in its own log, where the count only grows while it knows of a rival, and ends through a log entry that is
 * conditional on the count that was compared. Two groups therefore never both end, however late they learn of each
 * other, and one of any set of groups survives.
 */
export function outlives(group: GroupAdvertisement, other: GroupAdvertisement): boolean {
  if (group.members === undefined || other.members === undefined) return false
  if (group.members !== other.members) return group.members > other.members
  return group.groupId < other.groupId
}
