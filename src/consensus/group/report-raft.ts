import type { Probe } from '../../base/ports/probe.js'
import type { Result } from '../kv/results.js'
import type { Message } from '../raft/messages.js'
import type { Ready, SoftState } from '../raft/ready.js'
import type { Entry } from '../raft/types.js'
import type { RaftDisk } from './raft-disk.js'

/** Reports what one Raft member does as events of the node. */
export class RaftReports {
  constructor(
    private readonly probe: Probe,
    private readonly disk: RaftDisk,
  ) {}

  /** Call before the disk takes note of the entries. */
  persisting({ entries }: Ready): void {
    const from = entries[0]?.index
    if (from === undefined) return
    if (from <= this.disk.lastIndex) this.probe.logTruncated?.({ from })
    const previousTerm = this.disk.termAt(from - 1)
    if (previousTerm !== undefined) this.probe.logAppended?.({ group: this.group, previousTerm, entries })
  }

  roleChanged({ leader, role, term }: SoftState): void {
    if (role === 'leader') this.probe.leaderElected?.({ group: this.group, term, leader: leader! })
  }

  applied(entry: Entry, result: Result): void {
    if (entry.kind !== 'command') return
    this.probe.commandApplied?.({ group: this.group, index: entry.index, command: entry.data, result })
  }

  compacted(index: number): void {
    this.probe.logCompacted?.({ index })
  }

  installed(index: number): void {
    this.probe.snapshotInstalled?.({ index })
  }

  leasesExpired(count: number): void {
    this.probe.leasesExpired?.({ count })
  }

  /** Identifies the group and epoch, since indexes and terms are comparable only within one of each. */
  private get group(): string {
    const { epoch, groupId } = this.disk.group
    return `${groupId}/${epoch}`
  }
}

/** Whether the message is a negative response to a vote or append request. */
export function isRefusal(message: Message): boolean {
  switch (message.type) {
    case 'vote-response':
    case 'pre-vote-response':
      return !message.granted
    case 'append-response':
      return message.rejected
    default:
      return false
  }
}
