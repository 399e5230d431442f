import { GROUP_MEMBERS_KEY, RETIREMENT_PREFIX } from '../kv/group-keys.js'
import { ANCHOR_PREFIX, STORAGE_PREFIX } from '../registry/keys.js'
import type { ServerView } from './membership-manager.js'
import type { StrongGroup } from './strong-group.js'

const TIMEOUT_MS = 2_000

/** The weight of a member with a disk, which exceeds that of all the memory-only members a group can have. */
const WITH_DISK = 2 ** 16

/** The weight of a group that is in use, which exceeds that of all the members it can have. */
const IN_USE = 2 ** 30

/** A group with an anchor, a definition or a retirement is in use, since its end would cost more than locks and counters. */
const PREFIXES_OF_USE = [ANCHOR_PREFIX, STORAGE_PREFIX, RETIREMENT_PREFIX]

/** Undefined before the first count. */
export function countedMembers(store: Pick<StrongGroup, 'get'>): number | undefined {
  const stored = store.get(GROUP_MEMBERS_KEY)
  return stored && Number(Buffer.from(stored.value).toString())
}

/**
 * How many members have ever held the entries of the group. Members with disks count most, and a group that is in use
 * outweighs any that is not. The leader counts, and the log of the group keeps the highest number of members.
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

  /** Whether the group has come into use since its last count, which therefore must not end it. */
  get isUnderstated(): boolean {
    return (this.known ?? 0) < IN_USE && this.isInUse
  }

  private get isInUse(): boolean {
    return PREFIXES_OF_USE.some((prefix) => this.strong.list(prefix, { limit: 1 }).length > 0)
  }

  /**
   * Call periodically. The leader writes a new count when the group has grown, or has come into use or out of it. The count
   * does not fall in sight of a rival, which may be ending because of it.
   */
  update(hasRival: boolean): void {
    const raft = this.strong.status()?.raft
    if (this.isWriting || !raft?.committedInTerm) return
    const onDisk = new Set(this.servers().flatMap((server) => (server.memoryOnly ? [] : [server.replica])))
    const holders = raft.members.filter(({ match }) => match > 0)
    const members = holders.reduce((sum, { node }) => sum + (onDisk.has(node) ? WITH_DISK : 1), 0)
    const { known } = this
    const count = Math.max(members, (known ?? 0) % IN_USE) + (this.isInUse ? IN_USE : 0)
    if (known === undefined || count > known || (count < known && !hasRival)) this.write(count)
  }

  /** Uses a compare-and-set so that no member is forgotten, since two successive leaders may be counting at once. */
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
