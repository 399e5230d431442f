import assert from 'node:assert/strict'
import test from 'tap'
import { deltaFromTuple, deltaToTuple } from '../../../src/state/codec/delta-codec.js'
import type { CrdtCounter } from '../../../src/state/counter/crdt-counter.js'
import { counterOf } from '../../../src/state/counter/entry-counter.js'
import { CellGc } from '../../../src/state/gc/cell-gc.js'
import { CellKind, type Delta } from '../../../src/state/model/cell.js'
import type { EntryRow } from '../../../src/state/model/rows.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { isExact } from '../../../src/state/partition/replica-state.js'
import { markToValue } from '../../../src/state/partition/watermark-pruner.js'
import { Followed } from '../../items/events/core/followed.js'
import { type Holds, type MeshServer, play } from './freeing-mesh.js'
import type { Item } from './freeing-model.js'

/** A server with a real partition, whose writes are durable at once. */
class PartitionServer implements MeshServer {
  readonly members = new Set<string>()
  private partition = new Partition('p')
  private freeing: CellGc
  /** Freeing is no deposit and no withdrawal. */
  private changes: Followed

  constructor(
    readonly name: string,
    private readonly holds: Holds,
  ) {
    this.members.add(name)
    this.partition.writeAs(name)
    this.freeing = new CellGc(this.partition)
    this.changes = new Followed(this.partition)
  }

  logs(): Iterable<string> {
    return this.partition.replicas().map(({ replica }) => replica)
  }

  known(log: string): number {
    return this.partition.known(log)
  }

  get isExact(): boolean {
    return this.partition.replicas().every(isExact)
  }

  get rowCount(): number {
    const { table } = this.partition
    const entries = [...(table.findNamespace(CellKind.counter, 's')?.entries.values() ?? [])]
    return entries.reduce((sum, entry) => sum + [...table.cellsOf(entry)].length, 0)
  }

  private entry(item: Item): EntryRow {
    return this.partition.table.entry(this.partition.table.namespace(CellKind.counter, 's'), item)
  }

  rights(item: Item): Map<string, number> {
    this.changes.check()
    const entry = this.entry(item)
    const rights = new Map(
      [...this.partition.rightsOf(entry)].map(([name, amount]) => [name, Number(amount)]),
    )
    const sum = [...rights.values()].reduce((total, amount) => total + amount, 0)
    assert.equal(this.partition.table.total(entry), sum, `total of ${item} at ${this.name}`)
    assert.equal(this.partition.folds.books(entry).own, rights.get(this.name) ?? 0)
    return rights
  }

  change(item: Item, net: number, receiver?: string, grant = 0): void {
    const { own } = this.partition
    const entry = this.entry(item)
    if (net > 0) own.deposit(entry, net)
    if (net < 0) own.withdraw(entry, -net)
    if (receiver) own.grant(entry, receiver, grant)
    this.flush()
  }

  counter(item: Item): CrdtCounter {
    return counterOf(this.partition, this.entry(item))
  }

  private flush(): void {
    const flush = this.partition.prepareFlush(300)
    if (flush) this.partition.completeFlush(flush)
  }

  pull(from: PartitionServer, log: string, limit: number): void {
    if (log === this.name) return
    const delta = from.partition.deltaSince(log, this.known(log), limit * 30)
    if (delta) assert.equal(this.partition.merge(sent(delta)), 'applied')
  }

  tick(): void {
    this.freeing.begin()
    for (let round = 0; round < 3; round++) {
      this.freeing.held(Math.min(...[...this.members].map((member) => this.holds(member, this.name))))
      this.freeing.step(100)
      this.flush()
    }
  }

  /** As a snapshot does. */
  backUp(): () => void {
    const deltas = this.partition.replicas().flatMap(({ known, replica }) => {
      const parts: Delta[] = []
      for (let from = 0; from < known; from = parts.at(-1)!.to)
        parts.push(sent(this.partition.deltaSince(replica, from, 200)!))
      return parts
    })
    return () => {
      this.partition = new Partition('p')
      for (const delta of deltas) assert.notEqual(this.partition.merge(delta), 'gap')
      this.partition.writeAs(this.name)
      this.freeing = new CellGc(this.partition)
      this.changes = new Followed(this.partition)
    }
  }
}

function sent(delta: Delta): Delta {
  return deltaFromTuple(deltaToTuple(delta))
}

test.test('partitions free what is gone everywhere, and no quantity changes by it', async () => {
  for (let seed = 1; seed <= 15; seed++) play(seed, (name, holds) => new PartitionServer(name, holds))
})

test.test('a mark that got its number from another replica than its writer says nothing', async () => {
  const partition = new Partition('p')
  const item = { kind: CellKind.counter, namespace: 's', key: 'x' } as const
  const value = { deposited: 3, withdrawn: 0, compensated: 0, granted: [] }
  const mark = { kind: CellKind.swept, namespace: '', key: '' }
  const at = (number: number) => {
    return { partition: 'p', replica: 'a@2', from: number - 1, to: number, horizon: number, repair: false }
  }
  partition.merge({ ...at(1), cells: [{ ...item, number: 1, value }] })
  const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 's'), 'x')
  partition.merge({ ...at(2), cells: [{ ...mark, number: 2, value: markToValue('a@1', 1) }] })
  assert.equal(partition.table.total(entry), 3)
  partition.merge({ ...at(3), cells: [{ ...mark, number: 3, value: markToValue('a@2', 1) }] })
  assert.equal(partition.table.total(entry), 0, 'its own mark counts')
})
