import { compareHomes, homeOfGroup } from '../../home/core/home.js'
import { type GroupAdvertisement, MAX_ENDED_GROUPS } from './group-advertisement.js'

/** Where a server stands among the strong groups. */
export interface GroupPosition {
  /** The group that it belongs to, or ''. */
  readonly groupId: string
  /** The revision of that group's strong keys that it has applied. */
  readonly revision: number
  /** Whether no server is left from which it could learn that group's log. */
  isGone(groupId: string): boolean
}

/**
 * Remembers the latest change of the retirements that any peer has advertised. A server that has yet to apply it may have been
 * retired, with an heir spending its former rights. That stays so when the link closes, or the peer restarts and advertises less.
 */
export class HeardRetirements {
  /** The highest revision by group. Beyond `MAX_ENDED_GROUPS`, the group that was advertised longest ago is dropped. */
  private readonly revisions = new Map<string, number>()

  heard({ groupId, retirementsAt }: Pick<GroupAdvertisement, 'groupId' | 'retirementsAt'>): void {
    if (groupId === '' || retirementsAt === 0) return
    const { revisions } = this
    const highest = Math.max(retirementsAt, revisions.get(groupId) ?? 0)
    revisions.delete(groupId)
    revisions.set(groupId, highest)
    if (revisions.size > MAX_ENDED_GROUPS) revisions.delete(revisions.keys().next().value!)
  }

  areApplied(own: GroupPosition): boolean {
    for (const [groupId, revision] of this.revisions)
      if (groupId === own.groupId ? revision > own.revision : isToEnter(groupId, own)) return false
    return true
  }
}

/** A server enters a group if it has none, or if the strong keys have moved there. It could never catch up with any other. */
function isToEnter(groupId: string, own: GroupPosition): boolean {
  const isAhead = own.groupId === '' || compareHomes(homeOfGroup(groupId), homeOfGroup(own.groupId)) > 0
  return isAhead && !own.isGone(groupId)
}
