import type { Logger } from '../../base/model/logger.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { GROUP_PREFIX } from '../kv/group-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'
import { loggedState } from './committed-state.js'
import type { EndedGroup, EndedGroups } from './ended-groups.js'
import type { RaftDisk } from './raft-disk.js'
import type { StrongGroup } from './strong-group.js'

export interface GroupEndOptions {
  readonly environment: Environment
  readonly logger: Logger
  readonly disk: RaftDisk
  readonly strong: StrongGroup
  readonly exports: EndedGroups
  /** How long a member stays after it has applied the end, so that the others learn the end from their leader. */
  readonly lingerMs: number
  /** Locks and transfers that this server holds in the group are lost. */
  readonly onEnded: () => void
  /** This server belongs to no group any more. */
  readonly onLeft: () => void
}

/**
 * How a server learned that its group has ended:
 * - `log`: it applied the entry that ends the group.
 * - `word`: a server that has left the group reported it.
 * - `lost-voters`: the voters were memory-only, and too many of their processes are gone.
 */
export type EndedBy = 'log' | 'word' | 'lost-voters'

const EXPORT_RETRY_MS = 5_000

/**
 * Leaves a group that has ended. First, everything that this server holds in the group becomes invalid. Then the
 * entries of the group go into a file. Only after that does the journal give up the group. A restart in between repeats
 * these steps.
 */
export class GroupEnd {
  private leaving = false
  private isOver = false

  constructor(private readonly options: GroupEndOptions) {}

  /** `otherGroupId` is the group that prevailed. */
  leave(otherGroupId: string, by: EndedBy): void {
    if (this.leaving) return
    this.leaving = true
    const { disk, environment, lingerMs, logger, onEnded, strong } = this.options
    const { groupId } = disk.group
    logger.error(
      { groupId, otherGroupId, by },
      'this Raft group has ended because another group in the mesh prevailed',
    )
    onEnded()
    const group = { groupId, otherGroupId, endedAtMs: Math.floor(environment.clock.wallMs()) }
    // The log does not record the end, so stop acknowledging entries: they would be missing from the exported file.
    if (by !== 'log') strong.suspend()
    // Without the entry that ends the group, a member may not know how much of its log was acknowledged.
    const state = by === 'log' ? strong.machine : loggedState(disk)
    const entries = state
      .list({ prefix: '', limit: Number.POSITIVE_INFINITY })
      .filter(({ key }) => !key.startsWith(GROUP_PREFIX))
    const exported = entries.length === 0 ? undefined : this.export(group, entries)
    const told = by === 'log' ? pause(environment.scheduler, lingerMs) : undefined
    void Promise.all([exported, told]).then(() => this.left(groupId, by !== 'lost-voters'))
  }

  get isLeaving(): boolean {
    return this.leaving
  }

  stop(): void {
    this.isOver = true
  }

  private left(groupId: string, isCertain: boolean): void {
    this.leaving = false
    const { disk, onEnded, onLeft, strong } = this.options
    if (this.isOver || disk.group.groupId !== groupId) return
    onEnded()
    strong.leaveEnded(isCertain)
    onLeft()
  }

  /** Writes the file, retrying until it succeeds or the node stops. */
  private async export(
    group: Omit<EndedGroup, 'entries' | 'file'>,
    entries: readonly KeyValue[],
  ): Promise<void> {
    const { environment, exports, logger } = this.options
    while (!this.isOver) {
      try {
        const { file } = await exports.add(group, entries)
        logger.warn(
          { ...group, file, entries: entries.length },
          'the entries of the ended Raft group are kept',
        )
        return
      } catch (error) {
        logger.error(
          { ...group, error },
          'the entries of the ended Raft group could not be written: trying again',
        )
        await pause(environment.scheduler, EXPORT_RETRY_MS)
      }
    }
  }
}
