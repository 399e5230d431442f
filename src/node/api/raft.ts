import type { EndedGroup } from '../../consensus/group/ended-groups.js'
import type { NodeCore } from '../node-core.js'
import { describeRaft, type RaftView } from '../status/status.js'

/** `node.raft`: the strong group, which is the Raft group that holds anchors, transfers and locks. */
export class RaftGroup {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** Returns this server's view of the strong group, or undefined until it takes part in one. */
  view(): RaftView | undefined {
    return describeRaft(this.#core.strong.status())
  }

  /**
   * Lists the strong groups that this server left because another group in the same mesh prevailed. Their contents
   * were not merged, and are saved in files for an operator to inspect.
   * @throws DiskError
   */
  endedGroups(): Promise<EndedGroup[]> {
    return this.#core.groups.exports.list()
  }

  /**
   * Returns the contents of an ended group, one JSON line per entry, on a server that has no data directory for
   * files.
   */
  endedEntries(groupId: string): string[] {
    return this.#core.groups.exports.linesOf(groupId)
  }

  /**
   * Declares that this server's data directory was not restored from an older copy. This is needed only when
   * `view()` shows an unconfirmed member and the voters in `awaited` will not return. If the directory was in fact
   * restored, the strong writes that it has forgotten may be lost.
   */
  confirm(): void {
    this.#core.strong.confirm()
  }

  /** Asks the leader of the strong group to hand over to that server. @throws ConflictError */
  transferLeadership(serverId: string): void {
    this.#core.strong.transferLeadership(serverId)
  }
}
