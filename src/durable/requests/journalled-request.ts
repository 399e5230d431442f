import { inParts } from '../../base/codec/parts.js'
import type { JournalPosition } from '../../base/model/brand.js'
import type { Generation } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'
import type { WriteGroup } from '../commit/write-group.js'
import { encodePart, type RequestId, type RequestPart } from './request-part.js'

/** A part takes no further outcome beyond this many characters, so that it always fits into one record. */
const FULL_PART_LENGTH = 256 * 1024

/** The part of a server's durable state that a request writes to. */
export interface RequestJournal {
  groupOf(partition: Partition): WriteGroup
  append(records: readonly Uint8Array[]): JournalPosition
  whenDurable(position: JournalPosition): Promise<void>
}

interface OpenPart extends RequestPart {
  length: number
}

/**
 * One request of a game on its way into the journal. The outcome of a write is attached to the generation that holds the
 * write, so a crash keeps both or neither, and a repeat runs exactly the operations that have no outcome.
 *
 * An operation that wrote nothing, such as a refused one, is journalled no later than the next write. It could otherwise
 * run again after a crash, see the effects of later operations, and succeed out of order.
 */
export class JournalledRequest {
  /** The results of one request, which `MAX_REQUEST_OPERATIONS` and `MAX_ANSWER_LENGTH` bound. */
  private readonly outcomes = new Map<number, string>()
  /** For each generation that has yet to be flushed, the part that takes further outcomes. */
  private readonly attached = new Map<Generation, OpenPart>()
  /** The outcomes that wait for a write to accompany. */
  private unattached: OpenPart[] = []
  /** The group commits that carry this request's writes. */
  private readonly groups = new Set<WriteGroup>()
  private lastWritten: Partition | undefined
  private appended: JournalPosition | undefined
  /** Whether the journal has, or will have, some record with this request's id. */
  private isNoted: boolean

  constructor(
    readonly id: RequestId,
    earlier: readonly RequestPart[],
    private readonly journal: RequestJournal,
    private readonly onJournalled: (part: RequestPart) => void,
  ) {
    for (const { indexes, outcomes } of earlier)
      for (const [place, index] of indexes.entries()) this.outcomes.set(index, outcomes[place]!)
    this.isNoted = earlier.length > 0
  }

  /** The outcome that an earlier attempt recorded for an operation. */
  outcomeOf(index: number): string | undefined {
    return this.outcomes.get(index)
  }

  /** Records the outcome of an operation. Call it in the same turn as the write, with the partition that was written. */
  record(index: number, outcome: string, partition?: Partition): void {
    this.outcomes.set(index, outcome)
    const hasWrites = partition !== undefined && partition.own.openGeneration.length > 0
    const part = hasWrites ? this.partOf(partition) : this.unattachedPart()
    part.indexes.push(index)
    part.outcomes.push(outcome)
    part.length += outcome.length
  }

  /**
   * Journals the outcomes that no write carries, ahead of every write that is made from now on.
   * @throws what `Journal.append` throws, in which case they wait for the next call
   */
  append(): void {
    if (!this.isNoted) this.unattachedPart()
    if (this.unattached.length === 0) return
    this.appended = this.journal.append(this.unattached.flatMap((part) => inParts(encodePart(part))))
    for (const part of this.unattached) this.onJournalled(part)
    this.unattached = []
    this.isNoted = true
  }

  /** Resolves when the writes so far are durable. @throws DiskFullError, JournalFailedError, NotRunningError */
  async writesDurable(): Promise<void> {
    for (const group of this.groups) await group.durable.wait()
    this.groups.clear()
  }

  /** Resolves when the id, the writes and all outcomes so far are durable. @throws as `append` and `writesDurable` */
  async durable(): Promise<void> {
    const { lastWritten } = this
    // Sharing the last group commit saves a second sync.
    if (lastWritten && this.attached.has(lastWritten.own.openGeneration)) this.attachWaiting(lastWritten)
    await this.writesDurable()
    this.append()
    if (this.appended !== undefined) await this.journal.whenDurable(this.appended)
  }

  private partOf(partition: Partition): OpenPart {
    this.lastWritten = partition
    if (this.unattached.length > 0) this.attachWaiting(partition)
    const open = this.attached.get(partition.own.openGeneration)
    return open && open.length < FULL_PART_LENGTH ? open : this.attach(this.emptyPart(), partition)
  }

  private attachWaiting(partition: Partition): void {
    for (const part of this.unattached.splice(0)) this.attach(part, partition)
  }

  private attach(part: OpenPart, partition: Partition): OpenPart {
    const { notes, openGeneration } = partition.own
    notes.add(openGeneration, {
      journalled: () => {
        this.attached.delete(openGeneration)
        this.onJournalled(part)
        return encodePart(part)
      },
    })
    this.attached.set(openGeneration, part)
    this.groups.add(this.journal.groupOf(partition))
    this.isNoted = true
    return part
  }

  private unattachedPart(): OpenPart {
    const last = this.unattached.at(-1)
    if (last && last.length < FULL_PART_LENGTH) return last
    this.unattached.push(this.emptyPart())
    return this.unattached.at(-1)!
  }

  private emptyPart(): OpenPart {
    return { id: this.id, indexes: [], outcomes: [], length: 0 }
  }
}
