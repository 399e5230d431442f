import { CellKind } from '../../state/model/cell.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Partition } from '../../state/partition/partition.js'
import { COUNTERS } from '../../state/table/namespace.js'
import { Receipt } from '../storage/receipt.js'
import type { StorageHost } from '../storage/storage-host.js'

/**
 * PN-counters that every server updates without coordination. Each consists of two grow-only entries, one for
 * additions and one for subtractions. No rights are needed, and the difference may be negative.
 */
export class SharedCounters {
  constructor(
    private readonly partition: Partition,
    private readonly host: StorageHost,
  ) {}

  /** @throws NotRunningError, DiskFullError, JournalFailedError: nothing has changed */
  add(key: string, delta: bigint): Receipt {
    const { host, partition } = this
    if (delta === 0n) return Receipt.ofNothing(host)
    host.requireWritable()
    const { table } = partition
    const name = delta > 0n ? added(key) : subtracted(key)
    partition.own.deposit(table.entry(table.namespace(CellKind.counter, COUNTERS), name), magnitude(delta))
    return new Receipt(host, host.groupOf(partition), 0)
  }

  /** The sum of the additions that this server has seen. */
  value(key: string): bigint {
    return this.total(added(key)) - this.total(subtracted(key))
  }

  private total(name: string): bigint {
    const { table } = this.partition
    const entry: EntryRow | undefined = table.findNamespace(CellKind.counter, COUNTERS)?.entries.get(name)
    return entry === undefined ? 0n : BigInt(table.total(entry))
  }
}

/** The affixes keep counter keys distinct from the keys of items, large items and grant pages. */
function added(key: string): string {
  return `=${key}+`
}

function subtracted(key: string): string {
  return `=${key}-`
}

function magnitude(delta: bigint): number | bigint {
  const amount = delta < 0n ? -delta : delta
  return amount <= Number.MAX_SAFE_INTEGER ? Number(amount) : amount
}
