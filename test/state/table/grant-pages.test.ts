import assert from 'node:assert/strict'
import t from 'tap'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { deltaFromTuple, deltaToTuple } from '../../../src/state/codec/delta-codec.js'
import { counterOf } from '../../../src/state/counter/entry-counter.js'
import { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { EntryRow } from '../../../src/state/model/rows.js'
import { Partition } from '../../../src/state/partition/partition.js'

/** One server's view of one item. */
class Server {
  readonly partition = new Partition('')
  readonly entry: EntryRow
  readonly fold = new FoldWriter(this.partition)

  constructor(replica: string) {
    this.partition.writeAs(replica)
    this.entry = this.partition.table.entry(this.partition.table.namespace(CellKind.counter, 's'), 'x:y')
  }

  flush(): this {
    while (!this.partition.own.isEmpty) this.partition.completeFlush(this.partition.prepareFlush(50_000)!)
    return this
  }

  /** Takes everything that the other one has, over the wire. */
  hear(other: Server): this {
    for (const { replica } of [...other.partition.replicas()]) {
      if (replica === this.partition.ownReplica.replica || this.partition.folds.isReleased(replica)) continue
      for (;;) {
        const delta = other.partition.deltaSince(replica, this.partition.known(replica), 50_000)
        if (!delta) break
        this.partition.merge(deltaFromTuple(deltaToTuple(delta)))
      }
    }
    return this
  }

  /** Folds all that is known of its former replicas, and releases them. */
  foldAll(): this {
    const last = this.fold
      .formers()
      .map(({ replica }) => replica)
      .sort()
      .at(-1)
    if (last !== undefined) this.fold.begin(last)
    for (let turn = 0; turn < 20; turn++) {
      this.flush()
      this.fold.step(10_000, 0)
    }
    return this
  }

  lists(): number[] {
    const { table } = this.partition
    return [...table.cellsOf(this.entry)].map((row) => table.counterValue(row).granted.length)
  }

  /** Rights by replica, and whether the own ones are what the cells say. */
  rights(): Map<string, number | bigint> {
    const { own, sum } = this.partition.folds.books(this.entry)
    assert.equal(this.partition.own.rights(this.entry), own)
    assert.equal(this.partition.table.total(this.entry), sum)
    return this.partition.rightsOf(this.entry)
  }
}

t.test('thousands of short-lived borrowers: lending goes on', async (t) => {
  const donor = new Server('a@1')
  const other = new Server('b@1')
  donor.partition.own.deposit(donor.entry, 10_000)
  for (let borrower = 0; borrower < 3_000; borrower++) {
    const name = `mini-${borrower}@1`
    if (!donor.partition.own.canGrant(name)) throw new Error(`no rights for ${name}`)
    donor.partition.own.grant(donor.entry, name, 2)
    if (borrower % 100 === 0) other.hear(donor.flush())
  }
  other.hear(donor.flush())
  t.equal(donor.partition.own.grantedTotal(donor.entry, 'mini-7@1'), 2)
  t.ok(
    donor.lists()[0]! <= DEFAULT_TUNING.listedGrants.inMainCell,
    'the cell that each write carries stays small',
  )
  t.ok(Math.max(...donor.lists()) <= DEFAULT_TUNING.listedGrants.onPage, 'and so does every page')
  for (const server of [donor, other]) {
    const rights = server.rights()
    t.equal(rights.get('a@1'), 4_000)
    t.equal(rights.get('mini-2999@1'), 2)
    t.equal(counterOf(server.partition, server.entry).value, 10_000n, 'no page hides the totals')
  }
  const again = new Server('c@1').hear(donor)
  again.partition.writeAs('a@1')
  t.equal(again.partition.own.rights(again.entry), 4_000, 'a restart finds the same rights')
  t.equal(again.partition.own.grantedTotal(again.entry, 'mini-2999@1'), 2)
})

t.test('the list shrinks when borrowers are folded', async (t) => {
  const donor = new Server('a@1')
  donor.partition.own.deposit(donor.entry, 10_000)
  const name = (run: number) => `mini@${String(run).padStart(6, '0')}`
  for (let run = 1; run <= 1_000; run++) {
    donor.partition.own.grant(donor.entry, name(run), 3)
    if (run % 50 === 0) donor.flush()
  }
  const last = new Server(name(1_000))
  const present = new Server(name(1_001))
  last.partition.own.withdraw(last.entry, 0)
  present.hear(last.flush()).hear(donor.flush()).foldAll()
  donor.hear(present).foldAll()
  present.hear(donor)
  t.same(donor.lists().reduce((sum, length) => sum + length, 0) < 10, true, donor.lists().join(' '))
  for (const server of [donor, present]) {
    const rights = server.rights()
    t.equal(rights.get('a@1'), 7_000)
    t.equal(rights.get(name(1_001)), 3_000)
  }
})

t.test('a successor reclaims the pages of the former replica', async (t) => {
  const former = new Server('a@1')
  former.partition.own.deposit(former.entry, 10_000)
  for (let borrower = 0; borrower < 1_500; borrower++)
    former.partition.own.grant(former.entry, `mini-${borrower}@1`, 2)
  const present = new Server('a@2').hear(former.flush()).foldAll()
  const other = new Server('b@1').hear(former).hear(present)
  for (const server of [present, other]) {
    const rights = server.rights()
    t.equal(rights.get('a@2'), 7_000)
    t.equal(rights.get('mini-1499@1'), 2)
    t.equal(server.partition.table.total(server.entry), 10_000)
  }
})
