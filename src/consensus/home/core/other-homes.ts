import type { GroupAdvertisement } from '../../group/core/group-advertisement.js'

/**
 * The group id, without the home suffix, of servers that keep their strong keys in a backend. This group has no
 * voters.
 */
export const BACKEND_GROUP = 'backend'

/** Whether both ids name Raft groups of one home. Only then may one of them end in favour of the other. */
export function areRivals(groupId: string, otherId: string): boolean {
  const [[id, home], [other, otherHome]] = [groupId.split('@'), otherId.split('@')]
  return id !== BACKEND_GROUP && other !== BACKEND_GROUP && home === otherHome
}

/** Whether two servers use different homes: different epochs, different kinds of home, or two separate stores. */
export function isElsewhere(own: GroupAdvertisement, other: GroupAdvertisement): boolean {
  if (own.groupId === '' || other.groupId === '') return false
  if (own.groupId !== other.groupId) return !areRivals(own.groupId, other.groupId)
  const [store, otherStore] = [own.backends?.store, other.backends?.store]
  return Boolean(store && otherStore) && store !== otherStore
}
