import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Generation, OwnWrite } from '../../state/partition/own-writes.js'
import type { Partition } from '../../state/partition/partition.js'

/** One generation of each partition in it. */
type Group = ReadonlyMap<Partition, Generation>

/** What a write of one counter does. */
export interface PlainChange {
  readonly entry: EntryRow
  readonly deposited?: Quantity
  readonly withdrawn?: Quantity
}

/**
 * Own writes of two partitions that go into the journal with one append: a crash leaves both or neither. The generations that
 * they are in wait for each other.
 *
 * None waits for ever. A generation joins others only while all of them still take writes. So the groups have one order, and each
 * partition flushes its generations in that order.
 */
export class JoinedGenerations {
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

  /** Whether the next generation of a partition may be flushed: those that it waits for are next in theirs. */
  mayGo(partition: Partition, next: ReadonlyMap<Partition, Generation | undefined>): boolean {
    const group = this.groups.get(next.get(partition)!)
    return !group || [...group].every(([member, generation]) => next.get(member) === generation)
  }

  /** It is on its way to the journal, with those that it has waited for. */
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

  /** When one generation of a group is full, the others take nothing more either. */
  private leaveClosedGroup({ own }: Partition): void {
    const group = this.groups.get(own.openGeneration)
    if (group && [...group].some(([member, generation]) => member.own.openGeneration !== generation))
      own.seal()
  }
}
