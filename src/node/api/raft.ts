import type { EndedGroup } from '../../structure/group/ended-groups.js'
import type { NodeCore } from '../node-core.js'
import { describeRaft, type RaftView } from '../status/status.js'

/** `node.raft`: the strong group, which holds anchors, transfers and locks. */
export class RaftGroup {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** The strong group as this server sees it; undefined while it takes no part yet. */
  view(): RaftView | undefined {
    return describeRaft(this.#core.strong.status())
  }

  /**
   * Strong groups that this server has left because another one of the mesh went on instead. What they held is in their
   * files, for people: nothing of it was taken over. @throws DiskError
   */
  endedGroups(): Promise<EndedGroup[]> {
    return this.#core.groups.exports.list()
  }

  /** What such a group held, a line of JSON for each entry: of a server without a data directory, which has no files. */
  endedEntries(groupId: string): string[] {
    return this.#core.groups.exports.linesOf(groupId)
  }

  /**
   * Says that this server's data directory was not put back from an older copy. Needed only when `view()` shows that this
   * member is not confirmed and that the voters in `awaited` will not return. Wrong: what it has forgotten may be lost.
   */
  confirm(): void {
    this.#core.strong.confirm()
  }

  /** Asks the leader of the strong group to hand over to that server. @throws ConflictError */
  transferLeadership(serverId: string): void {
    this.#core.strong.transferLeadership(serverId)
  }
}
