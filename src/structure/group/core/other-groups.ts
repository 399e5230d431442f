import type { GroupAdvertisement } from './group-advertisement.js'

/** A linked server that belongs to another strong group of the same mesh. */
export interface OtherMember {
  readonly serverId: string
  readonly groupId: string
}

/** Two groups in one mesh are an error. A group that has ended is none any more: its members leave it. */
export function membersOfOthers(
  own: string,
  signs: ReadonlyMap<string, GroupAdvertisement>,
  ended: readonly string[],
): OtherMember[] {
  if (own === '') return []
  return [...signs].flatMap(([serverId, { groupId }]) =>
    groupId === '' || groupId === own || ended.includes(groupId) ? [] : [{ serverId, groupId }],
  )
}

/**
 * Whether `group` goes on when it meets `other`. The group that has had more members with disks goes on. If these are
 * equal, the number of members without disks decides, and then the lower id. Each group writes its number into its own
 * log, where it only grows. A group ends by an entry of its log, which names the number that it had by then. So two
 * groups never both end, however late they learn of each other. Of several groups that meet, one always goes on.
 */
export function outlives(group: GroupAdvertisement, other: GroupAdvertisement): boolean {
  if (group.members === undefined || other.members === undefined) return false
  if (group.members !== other.members) return group.members > other.members
  return group.groupId < other.groupId
}
