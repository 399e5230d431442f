import { CellKind, type Delta } from '../../../../src/state/model/cell.js'
import type { EntryRow } from '../../../../src/state/model/rows.js'
import type { Partition } from '../../../../src/state/partition/partition.js'
import { flushAll, pull } from '../../../state/replicate.js'

export const PLACE = { storage: 'vault', item: 'minecraft:diamond' }
export const NOW = 1_000_000

/** A server that holds one item, and whose writes reach others only when the test says so. */
export abstract class Holder {
  abstract readonly partition: Partition
  readonly journal: Delta[] = []

  get entry(): EntryRow {
    const { table } = this.partition
    return table.entry(table.namespace(CellKind.counter, PLACE.storage), PLACE.item)
  }

  deposit(amount: number | bigint): this {
    this.partition.own.deposit(this.entry, amount)
    return this.flush()
  }

  flush(): this {
    this.journal.push(...flushAll(this.partition))
    return this
  }

  /** Takes everything that the others know. */
  hear(...others: Holder[]): this {
    for (const { partition } of others) this.journal.push(...pull(this.partition, partition))
    return this
  }
}
