import { GROUP_MEMBERS_KEY } from '../kv/group-keys.js'
import type { ServerView } from './membership-manager.js'
import type { StrongGroup } from './strong-group.js'

const TIMEOUT_MS = 2_000

/** The weight of a member with a disk, which exceeds that of all the memory-only members a group can have. */
const WITH_DISK = 2 ** 16

/** Undefined before the first count. */
export function countedMembers(store: Pick<StrongGroup, 'get'>): number | undefined {
  const stored = store.get(GROUP_MEMBERS_KEY)
  return stored && Number(Buffer.from(stored.value).toString())
}

/**
 * How many members have ever held the entries of the group. Members with disks count most. The leader counts, and the
 * log of the group keeps the highest count.
 */
export class MemberCount {
  private isWriting = false

  constructor(
    private readonly strong: StrongGroup,
    private readonly servers: () => readonly ServerView[],
  ) {}

  /** As far as this server knows; undefined before the first count. */
  get known(): number | undefined {
    return countedMembers(this.strong)
  }

  /** Call periodically. The leader writes a new count when the group has grown. */
  update(): void {
    const raft = this.strong.status()?.raft
    if (this.isWriting || !raft?.committedInTerm) return
    const onDisk = new Set(this.servers().flatMap((server) => (server.memoryOnly ? [] : [server.replica])))
    const holders = raft.members.filter(({ match }) => match > 0)
    const count = holders.reduce((sum, { node }) => sum + (onDisk.has(node) ? WITH_DISK : 1), 0)
    const { known } = this
    if (known === undefined || count > known) this.write(count)
  }

  /** Uses a compare-and-set so that the count never falls, since two successive leaders may be counting at once. */
  private write(count: number): void {
    const operand = this.strong.get(GROUP_MEMBERS_KEY)?.modRevision ?? 0
    this.isWriting = true
    const done = () => {
      this.isWriting = false
    }
    this.strong
      .transact(
        {
          comparisons: [{ key: GROUP_MEMBERS_KEY, target: 'mod-revision', operator: '=', operand }],
          success: [{ kind: 'put', key: GROUP_MEMBERS_KEY, value: Buffer.from(String(count)), lease: 0 }],
        },
        { timeoutMs: TIMEOUT_MS },
      )
      .then(done, done)
  }
}
