import { MessageType } from '../../base/codec/message-type.js'
import { PartCollector } from '../../base/codec/parts.js'
import { decodeTuple, messageTypeOf } from '../../base/codec/safe-cbor.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { InvariantViolation, JournalFormatError } from '../../base/model/errors.js'
import { definitionFromTuple } from '../../state/codec/definition-codec.js'
import { deltaFromTuple } from '../../state/codec/delta-codec.js'
import type { Delta } from '../../state/model/cell.js'
import { replayPruned } from '../dormant/pack-records.js'
import { FORMAT_VERSION } from '../journal/header.js'
import {
  type HostingRecord,
  hostingFromTuple,
  type IncarnationRecord,
  incarnationFromTuple,
  numberedFromTuple,
  type UnnumberedWrites,
  unnumberedFromTuple,
} from './journal-records.js'
import type { Partitions } from './partitions.js'

interface RecordTaker {
  /** Returns false if the record is not of a type that this taker handles. */
  replay(type: number, tuple: WireTuple): boolean
}

/**
 * Rebuilds the state from snapshot and journal. Most records are deltas, merged by the same code as deltas from a peer.
 * A few records are notes about this server itself.
 */
export class Replay {
  incarnation: IncarnationRecord | undefined
  private unnumbered: UnnumberedWrites[] = []
  private jumps: Delta[] = []
  private readonly parts = new PartCollector()

  constructor(
    private readonly partitions: Partitions,
    /** The handlers for records of the Raft group, checkpoints, subscribers and requests. */
    private readonly others: readonly RecordTaker[],
    /** The data directory, for error messages. */
    private readonly directory = '',
  ) {}

  /** Journalled without a number and not numbered since, oldest first. */
  unnumberedWrites(): readonly UnnumberedWrites[] {
    return this.unnumbered
  }

  /**
   * Checks the replay after the last record. A gap is allowed only for a replica that was dropped while a snapshot
   * was being written; any other gap is corruption.
   * @throws InvariantViolation
   */
  end(): void {
    // All parts of a message are in one group of the journal.
    if (!this.parts.isEmpty) throw new InvariantViolation('J2', 'journal ends within a message in parts')
    for (const { partition, replica, from } of this.jumps) {
      if (this.partitions.host(partition).folds.isReleased(replica)) continue
      throw new InvariantViolation('J2', `journal jumps to ${replica} ${from}`)
    }
  }

  take(record: Uint8Array): void {
    const type = messageTypeOf(record)
    const tuple = decodeTuple(record)
    switch (type) {
      case MessageType.part: {
        const whole = this.parts.add(tuple)
        if (whole) this.take(whole)
        return
      }
      case MessageType.delta: {
        const delta = deltaFromTuple(tuple)
        const outcome = this.partitions.host(delta.partition).merge(delta)
        if (outcome === 'gap') this.jumps.push(delta)
        return
      }
      case MessageType.definition: {
        const { hash, text } = definitionFromTuple(tuple)
        if (text) this.partitions.definitions.take(hash, text)
        return
      }
      case MessageType.pruned:
        replayPruned(tuple, (name) => this.partitions.host(name))
        return
      case MessageType.hosting:
        this.takeHosting(hostingFromTuple(tuple))
        return
      case MessageType.incarnation:
        this.incarnation = incarnationFromTuple(tuple)
        return
      case MessageType.unnumbered:
        this.takeUnnumbered(unnumberedFromTuple(tuple))
        return
      case MessageType.numbered: {
        const { partition, records, replica } = numberedFromTuple(tuple)
        for (let count = 0; count < records; count++) {
          const oldest = this.unnumbered.findIndex(
            (writes) =>
              writes.partition === partition && (replica === undefined || writes.replica === replica),
          )
          if (oldest < 0)
            throw new InvariantViolation('J2', `no unnumbered writes left in partition "${partition}"`)
          this.unnumbered.splice(oldest, 1)
        }
        return
      }
      default:
        if (!this.others.some((other) => other.replay(type, tuple))) throw this.newerFormat(type)
    }
  }

  /** The record has passed its checksum, so an unknown type is no damage: a later version wrote it. */
  private newerFormat(recordType: number): JournalFormatError {
    const version = FORMAT_VERSION
    return new JournalFormatError({ file: this.directory, version, known: version, recordType })
  }

  /** Also hosts the partition, because these may be the journal's only records of that world. */
  private takeUnnumbered(writes: UnnumberedWrites): void {
    this.partitions.host(writes.partition)
    this.unnumbered.push(writes)
  }

  /**
   * Applies a hosting record. A drop excuses gaps, because a snapshot taken meanwhile may lack the world's earlier
   * deltas.
   */
  private takeHosting({ isVisit, keeps, partition: name }: HostingRecord): void {
    const partition = this.partitions.host(name)
    if (isVisit) this.partitions.visited.add(name)
    else this.partitions.visited.delete(name)
    if (keeps === undefined) return
    this.jumps = this.jumps.filter((delta) => delta.partition !== name)
    // A world is dropped only when all its writes have numbers.
    this.unnumbered = this.unnumbered.filter(({ partition }) => partition !== name)
    const copying = this.partitions.copyOf(partition, keeps)
    let step = copying.next()
    while (!step.done) step = copying.next()
    this.partitions.drop(partition, step.value)
  }
}
