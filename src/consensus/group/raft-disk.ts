import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { requestToTuple } from '../kv/command-codec.js'
import { withoutSession } from '../kv/commands.js'
import { GROUP_MEMBERS_KEY } from '../kv/group-keys.js'
import { EPOCH_REVISIONS } from '../kv/limits.js'
import type { Configuration } from '../raft/configuration.js'
import type { RestoredState } from '../raft/core.js'
import { joining } from '../raft/raft-node.js'
import type { Entry, HardState, NodeId, SnapshotMetadata } from '../raft/types.js'
import { GroupPast } from './core/group-past.js'
import {
  entriesFromTuple,
  entriesToRecords,
  FIRST_EPOCH,
  type GroupRecord,
  groupFromTuple,
  groupToRecord,
  hardStateFromRecord,
  hardStateToRecord,
  NO_GROUP,
  pieceFromTuple,
  pieceToRecord,
  type RaftGroup,
  type SnapshotPiece,
} from './raft-records.js'
import { ImageAssembly, piecesOf, type SnapshotImage } from './snapshot-image.js'
import type { RaftWatermark } from './stale-disk-guard.js'

/** The log with which a recovered member continues. */
export interface RecoveredLog {
  readonly entries: readonly Entry[]
  readonly revision: number
  /** The group's weighted member count (`MemberCount`), or undefined before the first count. */
  readonly members: number | undefined
}

/** What one member has stored of one group. */
interface MemberLog {
  readonly group: GroupRecord
  readonly hardState: HardState
  readonly isFilling: boolean
  readonly image: SnapshotImage | undefined
  readonly entries: readonly Entry[]
}

/**
 * What the journal holds of this server's part in the Raft group. Replaying the records fills it, and each append
 * updates it. It is written out again when a journal snapshot replaces old segments.
 */
export class RaftDisk {
  group: GroupRecord = { ...NO_GROUP, node: '', start: joining().snapshot }
  image: SnapshotImage | undefined
  /** Whether the journal is known not to be an older copy. */
  isConfirmed = true
  /** Whether this copy has never been current. It passes through earlier states than this server may have shown before. */
  isFilling = true
  readonly past = new GroupPast()
  private hardState: HardState = joining().hardState
  private entries: Entry[] = []
  /**
   * The pieces of a leader's snapshot. They are kept apart because this member may take its own snapshot while they
   * arrive.
   */
  private arriving = new ImageAssembly()
  private own = new ImageAssembly()
  /**
   * The log of an earlier incarnation, which only a recovery reads. If all voters change their incarnations, as after
   * a restore of each, no other trace of the group is left. It is dropped when this server enters a group.
   */
  private former: MemberLog | undefined

  /** Returns false for records that are not about Raft. */
  replay(type: number, tuple: WireTuple): boolean {
    switch (type) {
      case MessageType.raftGroup:
        this.enterGroup(groupFromTuple(tuple))
        return true
      case MessageType.raftHardState: {
        const { hardState, isFilling } = hardStateFromRecord(tuple)
        this.hardState = hardState
        this.isFilling = isFilling
        return true
      }
      case MessageType.raftEntries:
        this.addEntries(entriesFromTuple(tuple))
        return true
      case MessageType.raftSnapshot: {
        this.receivePiece(pieceFromTuple(tuple))
        return true
      }
      case MessageType.raftPast:
        this.past.replay(tuple)
        return true
      default:
        return false
    }
  }

  /** The index of the last entry after the snapshot, or 0 if there is none. */
  get lastIndex(): number {
    return this.entries.at(-1)?.index ?? 0
  }

  /** What a `RaftNode` of that name starts from: nothing, if the records are those of an earlier incarnation. */
  restored(node: NodeId): RestoredState {
    if (this.group.node !== node) return joining()
    return {
      hardState: this.hardState,
      snapshot: this.base,
      entries: this.entries,
      isConfirmed: this.isConfirmed,
    }
  }

  /**
   * The group that this server belongs to. It is '' while the server has received nothing from the group whose leader
   * took it in. The server then has nothing to forget, and may enter another group.
   */
  get belongsTo(): string {
    const { entries, group, hardState, image } = this
    const isBlank =
      group.start.configuration.voters.length === 0 && entries.length === 0 && image === undefined
    return isBlank && hardState.vote === undefined ? '' : group.groupId
  }

  /** The group of an earlier incarnation, if this server has been in no group since, or ''. */
  get formerGroup(): string {
    return this.former?.group.groupId ?? ''
  }

  /** Whether the leader of another group, or of a later epoch, may take this server in. */
  mayEnter({ groupId, epoch }: RaftGroup): boolean {
    if (groupId === this.group.groupId) return epoch > this.group.epoch
    return this.belongsTo === '' && !this.past.isPast(groupId)
  }

  /** Whether this member is the whole group, because a recovery abandoned the others and none has joined since. */
  isAloneSinceRecovery(node: NodeId): boolean {
    const { group } = this
    if (group.node !== node || group.epoch <= FIRST_EPOCH) return false
    const { voters, learners } = this.configuration
    return voters.length === 1 && voters[0] === node && learners.length === 0
  }

  /** The last membership in the log, committed or not. */
  get configuration(): Configuration {
    let { configuration } = this.base
    for (const entry of this.entries) if (entry.kind === 'configuration') configuration = entry.configuration
    return configuration
  }

  /** What this member has promised to others when all of this is durable. */
  get stamp(): RaftWatermark {
    const { entries, group, hardState } = this
    const { index: lastIndex, term: lastTerm } = entries.at(-1) ?? this.base
    return { epoch: group.epoch, term: hardState.term, vote: hardState.vote, lastIndex, lastTerm }
  }

  /** Undefined if the entry is compacted or does not exist. */
  termAt(index: number): number | undefined {
    const { entries } = this
    return index === this.base.index ? this.base.term : entries[index - (entries[0]?.index ?? 0)]?.term
  }

  /** Whether the disk holds everything that the watermark promised. If not, the disk is an older copy. */
  keeps({ epoch, term, vote, lastIndex, lastTerm }: RaftWatermark): boolean {
    const { group, hardState } = this
    if (group.epoch !== epoch) return group.epoch > epoch
    if (hardState.term < term) return false
    if (hardState.term === term && vote !== undefined && hardState.vote !== vote) return false
    if (lastIndex <= this.base.index) return true
    return this.termAt(lastIndex) === lastTerm
  }

  /** Where the log begins. */
  private get base(): SnapshotMetadata {
    return this.image?.metadata ?? this.group.start
  }

  /** The entries that the journal marks as committed, which may be applied without hearing from a leader. */
  committedEntries(): Entry[] {
    return this.entries.filter(({ index }) => index <= this.hardState.commit)
  }

  /** Takes up the log of an earlier incarnation, if this server has been in no group since. Call before `recover`. */
  resumeFormer(): void {
    if (!this.former) return
    const { entries, group, hardState, image } = this.former
    this.enterGroup(group)
    this.hardState = hardState
    this.image = image
    this.entries = [...entries]
  }

  private get log(): MemberLog {
    const { entries, group, hardState, image, isFilling } = this
    return { group, hardState, isFilling, image, entries: [...entries] }
  }

  /** Enters a group with an empty log. Append the returned record before any other. */
  enterGroup(group: GroupRecord): Uint8Array {
    const isNewIncarnation = group.groupId === '' && group.node !== '' && group.node !== this.group.node
    if (!isNewIncarnation) this.former = undefined
    else if (this.belongsTo !== '') this.former = this.log
    if (this.group.groupId !== '' && this.group.groupId !== group.groupId) this.past.leftGroup()
    this.group = group
    this.hardState = joining().hardState
    this.isFilling = true
    this.entries = []
    this.image = undefined
    this.arriving = new ImageAssembly()
    this.own = new ImageAssembly()
    return groupToRecord(group)
  }

  /**
   * Forgets the group after the strong keys have moved to another home. The journal is updated when this server
   * enters its next group.
   */
  forgetGroup(): void {
    this.enterGroup({ ...NO_GROUP, node: '', start: joining().snapshot })
  }

  /** Begins a group with a snapshot of keys that come from elsewhere. Append the records together. */
  beginWith(group: GroupRecord, bytes: Uint8Array): Uint8Array[] {
    const image = { metadata: group.start, bytes }
    const records = [this.enterGroup(group), ...[...piecesOf(image, true)].map(pieceToRecord)]
    this.setImage(image, true)
    return [
      ...records,
      ...this.persist({ term: group.start.term, vote: undefined, commit: group.start.index }, []),
    ]
  }

  /**
   * Goes on as another group, with `node` as its only voter. It keeps the last snapshot and the log after it, committed
   * or not. For the case that the other voters are lost for good.
   */
  recover(next: Omit<GroupRecord, 'start'>, log: RecoveredLog): Uint8Array[] {
    const { hardState, image } = this
    const configuration = { voters: [next.node], learners: [] }
    const { base } = this
    const entries = log.entries.map((entry): Entry => {
      const { index, term, kind } = entry
      return kind === 'configuration' ? { index, term, kind: 'no-op' } : entry
    })
    // The lost voters may have given out later revisions than there are here, and fencing tokens are revisions.
    const above = (Math.floor(log.revision / EPOCH_REVISIONS) + 1) * EPOCH_REVISIONS
    const commands = [withoutSession({ kind: 'raise-revision', revision: above })]
    // Other groups may have ended in favour of the former group. This one must outrank it, or it could in turn end
    // in favour of them.
    if (log.members !== undefined) {
      const value = Buffer.from(String(log.members + 1))
      const count = { kind: 'put', key: GROUP_MEMBERS_KEY, value, lease: 0 } as const
      commands.push(withoutSession({ kind: 'transact', comparisons: [], success: [count], failure: [] }))
    }
    const { index } = entries.at(-1) ?? base
    for (const [at, command] of commands.entries()) {
      const data = encodeMessage(requestToTuple(command))
      entries.push({ index: index + 1 + at, term: hardState.term, kind: 'command', data })
    }
    const start = { ...base, configuration }
    const records = [this.enterGroup({ ...next, start })]
    if (image) {
      const kept = { metadata: start, bytes: image.bytes }
      for (const piece of piecesOf(kept, true)) records.push(pieceToRecord(piece))
      this.setImage(kept, true)
    }
    // What was committed stays so, or watchers would hear the whole log again.
    const commit = Math.max(base.index, Math.min(hardState.commit, index))
    records.push(...this.persist({ term: hardState.term, vote: undefined, commit }, entries))
    return records
  }

  /**
   * Takes note of what a `Ready` makes durable and returns its records. Without `mustSync` the hard state has
   * only moved its commit index: then `hardStateRecord` may be written later, or with the next records.
   */
  persist(hardState: HardState | undefined, entries: readonly Entry[], mustSync = true): Uint8Array[] {
    const records = entriesToRecords(entries)
    if (entries.length > 0) this.addEntries(entries)
    if (hardState) this.hardState = hardState
    if (mustSync) records.push(this.hardStateRecord())
    return records
  }

  hardStateRecord(): Uint8Array {
    return hardStateToRecord(this.hardState, this.isFilling)
  }

  /** A piece of a snapshot on its way here; with the last one the image takes effect. */
  receivePiece(piece: SnapshotPiece): { record: Uint8Array; image: SnapshotImage | undefined } {
    const image = (piece.replacesLog ? this.arriving : this.own).add(piece)
    if (image) this.setImage(image, piece.replacesLog)
    return { record: pieceToRecord(piece), image }
  }

  /** The image is durable. */
  setImage(image: SnapshotImage, replacesLog: boolean): void {
    this.image = image
    this.entries = replacesLog ? [] : this.entries.filter(({ index }) => index > image.metadata.index)
  }

  /** Everything a restart needs, for a journal snapshot. Taken at once, encoded as it is read. */
  records(): Iterable<Uint8Array> {
    const { former, log, past } = this
    const pastRecord = past.record()
    // Include the received pieces of an incomplete snapshot, because the segments that hold them are about to be
    // removed.
    const arriving = this.arriving.pieces()
    return (function* () {
      yield pastRecord
      if (former) yield* logToRecords(former, [])
      if (former || log.group.groupId !== '' || log.hardState.term > 0) yield* logToRecords(log, arriving)
    })()
  }

  private addEntries(entries: readonly Entry[]): void {
    const first = entries[0]!.index
    while (this.entries.length > 0 && this.entries.at(-1)!.index >= first) this.entries.pop()
    this.entries.push(...entries)
  }
}

function* logToRecords(
  { entries, group, hardState, image, isFilling }: MemberLog,
  arriving: Iterable<SnapshotPiece>,
): Iterable<Uint8Array> {
  yield groupToRecord(group)
  if (image) for (const piece of piecesOf(image, true)) yield pieceToRecord(piece)
  for (const piece of arriving) yield pieceToRecord(piece)
  yield* entriesToRecords(entries)
  yield hardStateToRecord(hardState, isFilling)
}
