import type { ReplicaId } from '../../base/model/identity.js'
import type { Probe } from '../../base/ports/probe.js'
import type { JoinedGenerations } from '../../durable/commit/joined-generations.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { transitTo } from '../../state/table/namespace.js'
import type { Arrival } from './core/arrivals.js'

export interface CrossingsOptions {
  readonly shared: Partition
  readonly joined: JoinedGenerations
  readonly groupOf: (partition: Partition) => WriteGroup
  /** An own write has changed an entry. */
  readonly changed: (partition: Partition, entry: EntryRow) => void
  readonly probe?: Probe | undefined
}

/**
 * Moves items from one partition to another, within own rights. A crash leaves both sides or neither: they are in the journal
 * with one append.
 */
export class Crossings {
  constructor(private readonly options: CrossingsOptions) {}

  /** From a storage to one in another partition of this server. */
  move(from: Partition, entry: EntryRow, amount: Quantity, to: Partition, storage: string): void {
    const { table } = to
    const target = table.entry(table.namespace(CellKind.counter, storage), from.table.keyOf(entry))
    this.options.joined.write(from, [{ entry, withdrawn: amount }], to, { entry: target, deposited: amount })
    this.written(from, entry, to, target)
  }

  /** Into transit, with all rights to the items for the server that is to receive them. */
  send(
    from: Partition,
    entry: EntryRow,
    amount: Quantity,
    to: Omit<Arrival, 'entry' | 'item' | 'amount'>,
    receiver: ReplicaId,
  ): void {
    const { joined, shared } = this.options
    const { table } = shared
    const namespace = table.namespace(CellKind.counter, transitTo(to.world, to.storage))
    const target = table.entry(namespace, from.table.keyOf(entry))
    const put = { entry: target, deposited: amount, granted: [receiver, amount] } as const
    // From a shared storage both sides are one batch.
    if (from === shared) shared.own.batch([{ entry, withdrawn: amount }, put])
    else joined.write(shared, [put], from, { entry, withdrawn: amount })
    this.granted(target, receiver)
    this.written(from, entry, shared, target)
  }

  /** Rights to items in transit go to another server that can receive them. */
  passOn({ amount, entry }: Arrival, receiver: ReplicaId): void {
    const { groupOf, shared } = this.options
    shared.own.grant(entry, receiver, amount)
    this.granted(entry, receiver)
    groupOf(shared)
  }

  private granted(entry: EntryRow, receiver: ReplicaId): void {
    const { probe, shared } = this.options
    const { own, ownReplica, table } = shared
    probe?.rightsHandedOver?.({
      partition: shared.name,
      storage: table.namespaceOf(entry).name,
      item: table.keyOf(entry),
      donor: ownReplica.replica,
      receiver,
      total: own.grantedTotal(entry, receiver),
    })
  }

  private written(from: Partition, entry: EntryRow, to: Partition, target: EntryRow): void {
    const { changed, groupOf } = this.options
    for (const partition of [from, to]) groupOf(partition)
    changed(from, entry)
    changed(to, target)
  }
}
