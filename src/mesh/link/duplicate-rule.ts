/** One of possibly several links between two servers, as seen from here. */
export interface LinkClaim {
  readonly initiatedHere: boolean
  /** The rank of the link's transport, where 0 is the most preferred. */
  readonly way: number
  /** The other side's process. */
  readonly instanceId: string
}

/**
 * What to do about a newcomer when a link to its server exists:
 * - `replace`: close the old link, take the newcomer.
 * - `keep`: refuse the newcomer as a duplicate.
 * - `keep-if-alive`: ping over the old link. If the peer answers, refuse the newcomer as a
 *   duplicate, or as `name-in-use` when it is another process; else replace.
 */
export type DuplicateDecision = 'replace' | 'keep' | 'keep-if-alive'

/**
 * Both sides decide the same without a message about it. Of two links in different directions, the one initiated by the
 * server with the smaller id stays. Of two in the same direction, the acceptor takes the newer: the initiator would not
 * have dialled if it still had the old one. The initiator keeps the older, since it has dialled a second address of the
 * same server. So both sides complete exactly one of them. A link by a better way always wins.
 */
export function decideDuplicate(
  old: LinkClaim,
  newcomer: LinkClaim,
  ownServerId: string,
  otherServerId: string,
): DuplicateDecision {
  if (old.instanceId !== newcomer.instanceId) return 'keep-if-alive'
  if (old.way !== newcomer.way) {
    if (newcomer.way < old.way) return 'replace'
    return newcomer.initiatedHere ? 'keep' : 'keep-if-alive'
  }
  if (old.initiatedHere === newcomer.initiatedHere) return newcomer.initiatedHere ? 'keep' : 'replace'
  if (isPreferred(newcomer, ownServerId, otherServerId)) return 'replace'
  // The peer dialled although the preferred link should exist, so that link may be dead on its side.
  return newcomer.initiatedHere ? 'keep' : 'keep-if-alive'
}

/** Whether `left` is preferred to `right`, regardless of which link came first. */
export function isBetter(
  left: LinkClaim,
  right: LinkClaim,
  ownServerId: string,
  otherServerId: string,
): boolean {
  if (left.way !== right.way) return left.way < right.way
  return isPreferred(left, ownServerId, otherServerId) && !isPreferred(right, ownServerId, otherServerId)
}

/** Initiated by the server with the smaller id (by UTF-16 code units, the same everywhere). */
function isPreferred(claim: LinkClaim, ownServerId: string, otherServerId: string): boolean {
  return claim.initiatedHere === ownServerId < otherServerId
}
