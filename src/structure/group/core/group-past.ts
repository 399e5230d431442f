import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBoolean, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { endedFromValue, MAX_ENDED_GROUPS } from './group-advertisement.js'

/** What the journal of a server keeps of strong groups that the server does not belong to any more. */
export class GroupPast {
  private belonged = false
  private known: readonly string[] = []
  private highestRevision = 0
  /** Kept in memory alone, as is a server that gives up a group. */
  private givenUp: readonly string[] = []
  private isWritten = false

  /**
   * This server may have belonged to a group of which it knows nothing now: its journal was lost, or it writes as
   * another replica since. It then founds no group before it has asked.
   */
  get mayHaveBelonged(): boolean {
    return this.belonged
  }

  /** Groups that this server has left because they had ended, oldest first. It never enters them again. */
  get ended(): readonly string[] {
    return this.known
  }

  /** Whether this server never enters that group again. */
  isPast(groupId: string): boolean {
    return this.known.includes(groupId) || this.givenUp.includes(groupId)
  }

  /** Highest revision of their stores: fencing tokens up to it may have been given out. */
  get revision(): number {
    return this.highestRevision
  }

  replay(tuple: WireTuple): void {
    const fields = expectTuple(tuple, 4, 'raft_past')
    this.belonged = expectBoolean(fields[1], 'raft_past.may_have_belonged')
    this.known = endedFromValue(fields[2])
    this.highestRevision = expectUint(fields[3], 'raft_past.revision')
    this.isWritten = true
  }

  /**
   * At a start, after the replay. `isFirstStart`: the server had no key until now. When the key existed and the journal
   * lacks this record, the server had another journal before.
   */
  begin(isFirstStart: boolean): void {
    if (!this.isWritten && !isFirstStart) this.belonged = true
  }

  /** It has left a group otherwise than by the end of the group. */
  leftGroup(): void {
    this.belonged = true
  }

  /**
   * `isCertain`: the log of the group says so. Otherwise this server gives up the group and does not report that to
   * others.
   */
  groupEnded(groupId: string, revision: number, isCertain: boolean): void {
    this.belonged = true
    this.highestRevision = Math.max(this.highestRevision, revision)
    if (isCertain) this.known = withLatest(this.known, groupId)
    else this.givenUp = withLatest(this.givenUp, groupId)
  }

  record(): Uint8Array {
    this.isWritten = true
    return encodeMessage([MessageType.raftPast, this.belonged, [...this.known], this.highestRevision])
  }
}

function withLatest(groups: readonly string[], latest: string): string[] {
  return [...groups.filter((groupId) => groupId !== latest), latest].slice(-MAX_ENDED_GROUPS)
}
