import assert from 'node:assert/strict'
import { RenamedIds } from '../../../../src/base/model/items/item-names.js'
import { StorageChanges } from '../../../../src/items/events/core/storage-changes.js'
import { CellKind } from '../../../../src/state/model/cell.js'
import type { EntryRow } from '../../../../src/state/model/rows.js'
import type { Partition } from '../../../../src/state/partition/partition.js'

/** Follows a partition by its changes alone: the sum of what they say must be what the cells say. */
export class Followed {
  readonly changes: StorageChanges
  private readonly sums = new Map<string, bigint>()
  count = 0

  constructor(
    readonly partition: Partition,
    names = new RenamedIds(),
  ) {
    for (const [key, entry] of this.entries()) this.sums.set(key, this.read(entry))
    this.changes = new StorageChanges(partition, names, (changes) => {
      for (const { compensated, deposited, item, quantity, storage, withdrawn } of changes) {
        assert.ok(deposited >= 0 && withdrawn >= 0 && compensated >= 0 && compensated <= deposited)
        assert.ok(deposited > 0 || withdrawn > 0, 'a change of nothing')
        this.count += 1
        const key = `${storage} ${item}`
        const sum = (this.sums.get(key) ?? 0n) + BigInt(deposited) - BigInt(withdrawn)
        assert.equal(BigInt(quantity), sum, `the quantity of ${key} after a change`)
        this.sums.set(key, sum)
      }
    })
  }

  check(): void {
    this.changes.settle()
    for (const [key, entry] of this.entries())
      assert.equal(this.sums.get(key) ?? 0n, this.read(entry), `the sum of all changes of ${key}`)
  }

  private read(entry: EntryRow): bigint {
    return BigInt(this.partition.folds.books(entry).sum)
  }

  private *entries(): Iterable<[string, EntryRow]> {
    for (const { kind, name, entries } of this.partition.table.awakeNamespaces()) {
      if (kind !== CellKind.counter) continue
      for (const entry of entries.values()) yield [`${name} ${this.partition.table.keyOf(entry)}`, entry]
    }
  }
}
