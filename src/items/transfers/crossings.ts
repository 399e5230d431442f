import type { ReplicaId } from '../../base/model/identity.js'
import type { Probe } from '../../base/ports/probe.js'
import type { JoinedGenerations } from '../../durable/commit/joined-generations.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import { CellKind } from '../../state/model/cell.js'
import type { Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { type Transit, transitName } from '../../state/table/namespace.js'
import type { Arrival } from './core/arrivals.js'

export interface CrossingsOptions {
  readonly shared: Partition
  readonly joined: JoinedGenerations
  readonly groupOf: (partition: Partition) => WriteGroup
  /** An own write has changed an entry. */
  readonly changed: (partition: Partition, entry: EntryRow) => void
  /** Items have come into an entry, of which machines may be waiting for their parts. */
  readonly produced?: (partition: Partition, entry: EntryRow, amount: Quantity) => void
  readonly probe?: Probe | undefined
}

/**
 * Moves items between partitions, within this server's rights. Both sides go to the journal in one append, so a
 * crash keeps both or neither.
 */
export class Crossings {
  constructor(private readonly options: CrossingsOptions) {}

  /** Moves items to another namespace, in any partition that this server hosts, and returns their entry there. */
  move(from: Partition, entry: EntryRow, amount: Quantity, to: Partition, storage: string): EntryRow {
    const { table } = to
    const target = table.entry(table.namespace(CellKind.counter, storage), from.table.keyOf(entry))
    const [taken, put] = [
      { entry, withdrawn: amount },
      { entry: target, deposited: amount },
    ]
    if (from === to) from.own.batch([taken, put])
    else this.options.joined.write(from, [taken], to, put)
    this.options.produced?.(to, target, amount)
    this.written(from, entry, to, target)
    return target
  }

  /** Puts items in transit and grants all rights to them to the receiving server. */
  send(from: Partition, entry: EntryRow, amount: Quantity, transit: Transit, receiver: ReplicaId): void {
    const { joined, shared } = this.options
    const { table } = shared
    const namespace = table.namespace(CellKind.counter, transitName(transit))
    const target = table.entry(namespace, from.table.keyOf(entry))
    const put = { entry: target, deposited: amount, granted: [receiver, amount] } as const
    // From a shared storage both sides are one batch.
    if (from === shared) shared.own.batch([{ entry, withdrawn: amount }, put])
    else joined.write(shared, [put], from, { entry, withdrawn: amount })
    this.granted(target, receiver)
    this.written(from, entry, shared, target)
  }

  /** Grants the rights to items in transit to another server that can deliver them. */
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
