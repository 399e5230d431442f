import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Generation, OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'

/** A set of joined generations, one per participating partition. */
type Group = ReadonlyMap<Partition, Generation>

/** What a write of one counter does. */
export interface PlainChange {
  readonly entry: EntryRow
  readonly deposited?: Quantity
  readonly withdrawn?: Quantity
}

/**
 * Makes writes to several partitions atomic across a crash, by journalling their generations in one append.
 *
 * Joined generations wait for each other but cannot deadlock. A generation joins a group only while all of its
 * members are still open, so the groups are totally ordered and each partition flushes its generations in that
 * order.
 */
export class JoinedGenerations {
  /**
   * The generations that wait for those of another partition, until the journal holds them. Each partition has at most
   * `MAX_CLOSED_GENERATIONS`.
   */
  private readonly groups = new Map<Generation, Group>()

  get isEmpty(): boolean {
    return this.groups.size === 0
  }

  /** Writes a batch in one partition, and a change in the other. @throws InvariantViolation: nothing has happened */
  write(
    first: Partition,
    batch: readonly OwnWrite[],
    second: Partition,
    { deposited = 0, entry, withdrawn = 0 }: PlainChange,
  ): void {
    second.own.leaveRoom()
    for (const partition of [first, second]) this.leaveClosedGroup(partition)
    first.own.batch(batch)
    // The batch may have begun a generation.
    this.leaveClosedGroup(second)
    if (deposited > 0) second.own.deposit(entry, deposited)
    if (withdrawn > 0) second.own.withdraw(entry, withdrawn)
    this.join(first, second)
  }

  /**
   * Whether a partition's next generation may be flushed, which requires every generation joined to it to be next
   * too.
   */
  mayGo(partition: Partition, next: ReadonlyMap<Partition, Generation | undefined>): boolean {
    const group = this.groups.get(next.get(partition)!)
    return !group || [...group].every(([member, generation]) => next.get(member) === generation)
  }

  /** Forgets a generation that is being journalled with the rest of its group. */
  gone(generation: Generation): void {
    this.groups.delete(generation)
  }

  private join(first: Partition, second: Partition): void {
    const left = this.groups.get(first.own.openGeneration)
    const right = this.groups.get(second.own.openGeneration)
    if (left && left === right) return
    const group = new Map([...(left ?? []), ...(right ?? [])])
    for (const partition of [first, second]) group.set(partition, partition.own.openGeneration)
    for (const generation of group.values()) this.groups.set(generation, group)
  }

  /** Closes the partition's open generation if any generation joined to it has been closed. */
  private leaveClosedGroup({ own }: Partition): void {
    const group = this.groups.get(own.openGeneration)
    if (group && [...group].some(([member, generation]) => member.own.openGeneration !== generation))
      own.closeGeneration()
  }
}
