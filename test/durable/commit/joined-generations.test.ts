import fc from 'fast-check'
import t from 'tap'
import { Committer } from '../../../src/durable/commit/committer.js'
import { Partitions } from '../../../src/durable/commit/partitions.js'
import { Replay } from '../../../src/durable/commit/replay.js'
import { MemoryJournal } from '../../../src/durable/journal/memory-journal.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { Partition } from '../../../src/state/partition/partition.js'

const NAMES = ['', 'world:a', 'world:b'] as const
const SELF = 'a@01'

function partitionsOf(): Partitions {
  const partitions = new Partitions(() => undefined)
  for (const name of NAMES) partitions.host(name)
  return partitions
}

function entryOf({ table }: Partition, item: string) {
  return table.entry(table.namespace(CellKind.counter, 'vault'), item)
}

/** A server that keeps what each append had, so that a crash after any of them can be tried. */
class Bench {
  readonly partitions = partitionsOf()
  readonly appends: (readonly Uint8Array[])[] = []
  readonly tasks: (() => void)[] = []
  readonly committer: Committer
  crossings = 0

  constructor() {
    const scheduler = {
      after: () => ({ cancel: () => undefined }),
      soon: (task: () => void) => this.tasks.push(task),
    }
    const journal = new MemoryJournal(scheduler, {
      onDurable: (position) => this.committer.durable(position),
    })
    const append = journal.append.bind(journal)
    journal.append = (records) => {
      this.appends.push(records.map((record) => record.slice()))
      return append(records)
    }
    let ids = 0
    this.committer = new Committer({
      journal: () => journal,
      partitions: this.partitions.byName,
      soon: scheduler.soon,
      nextId: () => ({ id: `record-${ids++}`, expiresAtMs: 1 }),
      committed: () => undefined,
    })
    for (const partition of this.partitions.byName.values()) partition.writeAs(SELF)
  }

  at(index: number): Partition {
    return this.partitions.byName.get(NAMES[index]!)!
  }

  /** Each moves items of a kind of its own. */
  cross(from: number, to: number): void {
    const [source, target] = [this.at(from), this.at(to)]
    const item = `a:crossing_${this.crossings++}`
    const taken = { entry: entryOf(source, item), withdrawn: 1 }
    this.committer.joined.write(source, [taken], target, { entry: entryOf(target, item), deposited: 1 })
    for (const partition of [source, target]) this.committer.groupOf(partition)
  }

  run(tasks: number): void {
    for (let count = 0; count < tasks; count++) this.tasks.shift()?.()
  }
}

/** By kind: what a start after a crash finds in all partitions together. */
function sumsAfter(appends: Bench['appends']): Map<string, number> {
  const partitions = partitionsOf()
  const replay = new Replay(partitions, [])
  for (const record of appends.flat()) replay.take(record)
  replay.end()
  for (const partition of partitions.byName.values()) partition.writeAs(SELF)
  const nothing = () => undefined
  const journal = new MemoryJournal({ after: () => ({ cancel: nothing }), soon: nothing })
  const ports = { journal: () => journal, soon: nothing, committed: nothing, partitions: partitions.byName }
  const committer = new Committer({ ...ports, nextId: () => ({ id: 'another', expiresAtMs: 1 }) })
  committer.adoptUnnumbered(replay.unnumberedWrites())
  const sums = new Map<string, number>()
  for (const { table } of partitions.byName.values()) {
    for (const [item, entry] of table.findNamespace(CellKind.counter, 'vault')?.entries ?? [])
      sums.set(item, (sums.get(item) ?? 0) + Number(table.total(entry)))
  }
  return sums
}

const step = fc.oneof(
  { weight: 5, arbitrary: fc.record({ from: fc.nat(2), by: fc.integer({ min: 1, max: 2 }) }) },
  { weight: 2, arbitrary: fc.record({ close: fc.nat(2) }) },
  { weight: 2, arbitrary: fc.record({ run: fc.integer({ min: 1, max: 3 }) }) },
)

t.test('a crash after any append finds both sides of a crossing, or neither', async (t) => {
  let appends = 0
  fc.assert(
    fc.property(fc.array(step, { minLength: 5, maxLength: 40 }), fc.boolean(), (steps, isHeld) => {
      const bench = new Bench()
      if (isHeld) bench.committer.holdNumbering()
      for (const [number, each] of steps.entries()) {
        if (isHeld && number === 20) bench.committer.openNumbering()
        if ('close' in each) bench.at(each.close).own.closeGeneration()
        else if ('run' in each) bench.run(each.run)
        else bench.cross(each.from, (each.from + each.by) % NAMES.length)
      }
      if (isHeld) bench.committer.openNumbering()
      bench.run(1_000)
      if (!bench.committer.isIdle || !bench.committer.joined.isEmpty) return false
      appends += bench.appends.length
      for (let count = 1; count <= bench.appends.length; count++) {
        for (const sum of sumsAfter(bench.appends.slice(0, count)).values()) if (sum !== 0) return false
      }
      return sumsAfter(bench.appends).size === bench.crossings
    }),
    { numRuns: 300 },
  )
  t.ok(appends > 500, `${appends} appends`)
})
