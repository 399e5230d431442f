import t from 'tap'
import { CellGc } from '../../../src/state/gc/cell-gc.js'
import { FoldWriter } from '../../../src/state/gc/fold-writer.js'
import { RightsReclaimer } from '../../../src/state/gc/rights-reclaimer.js'
import { CellKind } from '../../../src/state/model/cell.js'
import type { EntryRow } from '../../../src/state/model/rows.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { splitGrants } from '../../../src/state/table/grant-pages.js'

/** One replica's view of one item. */
class Replica {
  readonly partition = new Partition('')
  readonly entry: EntryRow
  readonly rights = new RightsReclaimer(this.partition)

  constructor(readonly replica: string) {
    this.partition.writeAs(replica)
    this.entry = this.partition.table.entry(this.partition.table.namespace(CellKind.counter, 's'), 'x')
  }

  write(change: (own: Partition['own'], entry: EntryRow) => void): this {
    change(this.partition.own, this.entry)
    this.partition.completeFlush(this.partition.prepareFlush(10_000)!)
    return this
  }

  hear(...others: Replica[]): this {
    for (const { partition, replica } of others) {
      const delta = partition.deltaSince(replica, this.partition.known(replica), 10_000)
      if (delta) this.partition.merge(delta)
    }
    return this
  }

  claim(): this {
    this.rights.step(100)
    return this.flush()
  }

  /** Reclaims a replica, without a claim before. */
  fold(last: string): this {
    const fold = new FoldWriter(this.partition)
    fold.begin(last)
    while (fold.doneAt(last) === undefined) {
      this.flush()
      fold.step(100, 0)
    }
    return this
  }

  flush(): this {
    while (!this.partition.own.isEmpty) this.partition.completeFlush(this.partition.prepareFlush(10_000)!)
    return this
  }

  held(replica: string): number | bigint {
    return this.partition.rightsOf(this.entry).get(replica) ?? 0
  }
}

t.test('the present replica claims what former ones have left, once', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
  const donor = new Replica('b@1').write((own, entry) => own.deposit(entry, 5))
  donor.write((own, entry) => own.grant(entry, 'a@1', 5))
  const present = new Replica('a@2').hear(former, donor).claim().claim()
  t.equal(present.held('a@2'), 15)
  t.equal(present.held('a@1'), 0)
  t.equal(present.partition.own.rights(present.entry), 15)
  t.equal(donor.hear(former, present).held('a@2'), 15, 'others see it too')
  const next = new Replica('a@3').hear(former, present, donor).claim()
  t.equal(next.held('a@3'), 15, 'and so does the next one')
})

t.test('what still comes of a former replica counts in full', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
  const present = new Replica('a@2').hear(former).claim()
  former.write((own, entry) => own.deposit(entry, 7))
  present.hear(former).claim()
  t.equal(present.partition.table.total(present.entry), 17)
  t.equal(present.held('a@2'), 17)
})

t.test('what a former replica had spent is given back, as a debt if need be', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
  const present = new Replica('a@2').hear(former).claim()
  former.write((own, entry) => own.withdraw(entry, 4))
  present.write((own, entry) => own.withdraw(entry, 8))
  present.hear(former).claim()
  t.equal(present.partition.table.total(present.entry), -2)
  t.equal(present.held('a@1'), 0)
  t.equal(present.held('a@2'), -2, 'its own debt, which it borrows for')
})

t.test('a spent loan is not claimed from the replica whose fold of the borrower is lost', async (t) => {
  const lender = new Replica('b@1').write((own, entry) => own.deposit(entry, 5))
  lender.write((own, entry) => own.grant(entry, 'a@1', 5))
  const first = new Replica('a@1').hear(lender).write((own, entry) => own.withdraw(entry, 3))
  const second = new Replica('a@2').write((own, entry) => own.deposit(entry, 1))
  const early = new Replica('a@3').hear(lender, first, second).claim()
  const late = new Replica('a@3').hear(first, second)
  lender.hear(first, second.hear(lender, first).fold('a@1')).write((own, entry) => own.touch(entry))
  const held = (at: Replica) => ['a@1', 'a@2', 'a@3'].map((replica) => at.held(replica))
  t.same(held(late.hear(lender)), [-3, 6, 0])
  t.same(held(late.claim().claim()), [0, 0, 3])
  t.same(held(early.hear(lender).claim().claim()), [0, 0, 3], 'also after an earlier claim')
  t.same(held(late.hear(second).claim()), [0, 0, 3], 'and if the fold turns up after all')
})

t.test(
  'the debt of a former replica is paid out of claims alone, and comes back if it was none',
  async (t) => {
    const lender = new Replica('b@1').write((own, entry) => own.deposit(entry, 5))
    lender.write((own, entry) => own.grant(entry, 'a@1', 5))
    const first = new Replica('a@1').hear(lender).write((own, entry) => own.withdraw(entry, 5))
    const second = new Replica('a@2').write((own, entry) => own.deposit(entry, 2))
    const present = new Replica('a@3').write((own, entry) => own.deposit(entry, 10))
    t.equal(present.hear(first, second).claim().claim().held('a@3'), 10)
    t.equal(present.hear(lender).claim().held('a@3'), 12)
  },
)

t.test('a payment to a replica whose fold has begun cancels out in that fold', async (t) => {
  const first = new Replica('a@1').write((own, entry) => own.withdraw(entry, 2))
  const second = new Replica('a@2').write((own, entry) => own.deposit(entry, 5))
  const present = new Replica('a@3').hear(first, second)
  new FoldWriter(present.partition).begin('a@1')
  present.flush().rights.step(100)
  t.equal(present.held('a@3'), 3)
  t.same([present.fold('a@1').claim().held('a@3'), present.held('a@2')], [3, 0])
})

t.test('a needless payment to a half-folded replica comes back', async (t) => {
  const lender = new Replica('b@1').write((own, entry) => own.deposit(entry, 2))
  lender.write((own, entry) => own.grant(entry, 'a@1', 2))
  const first = new Replica('a@1').hear(lender).write((own, entry) => own.withdraw(entry, 2))
  const second = new Replica('a@2').hear(first).write((own, entry) => own.deposit(entry, 4))
  new FoldWriter(second.partition).begin('a@1')
  const present = new Replica('a@3').hear(first, second.flush()).claim()
  t.equal(present.held('a@3'), 2)
  t.equal(present.hear(lender).claim().held('a@3'), 4)

  const racing = new Replica('a@3').hear(first, second)
  racing.rights.step(100)
  const payment = racing.partition.prepareFlush(10_000)!
  racing.hear(second.fold('a@1')).rights.step(100)
  racing.partition.completeFlush(payment)
  t.equal(racing.flush().claim().held('a@3'), 2, 'also if the rest of the fold overtakes it')
})

t.test('rights beyond the integers that a claim can name wait for the fold', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 2n ** 60n))
  const present = new Replica('a@2').hear(former).claim().claim()
  t.equal(present.held('a@2'), Number.MAX_SAFE_INTEGER)
  t.equal(present.held('a@1'), 2n ** 60n - BigInt(Number.MAX_SAFE_INTEGER))
})

t.test('claims that a fold or a page unites stay within those integers', async (t) => {
  const first = new Replica('a@1').write((own, entry) => own.deposit(entry, 2n ** 60n))
  const second = new Replica('a@2').write((own, entry) => own.deposit(entry, 2n ** 60n))
  const present = new Replica('a@3').hear(first, second).claim()
  present.hear(second.hear(first).fold('a@1')).write((own, entry) => own.touch(entry))
  t.equal(present.held('a@3'), Number.MAX_SAFE_INTEGER)
  t.equal(present.partition.own.rights(present.entry), Number.MAX_SAFE_INTEGER)
  t.equal(present.fold('a@2').held('a@3'), 2n ** 61n)

  const granted = [
    ['a@1', -1],
    ['b@1', 1],
  ] as const
  const pages = new Map([[1, [['a@1', -Number.MAX_SAFE_INTEGER] as const]]])
  const value = { deposited: 0, withdrawn: 0, compensated: 0, granted }
  t.same(splitGrants(value, { inMainCell: 1, onPage: 8 }, pages).changed, new Map([[2, granted]]))
})

t.test('a claim that a fold voids on its way to the journal leaves no rights behind', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
  const heir = new Replica('b@1').hear(former).fold('a@1')
  const present = new Replica('a@3').hear(former)
  present.rights.step(100)
  present.hear(heir).flush()
  t.same([present.partition.own.rights(present.entry), present.held('b@1')], [0, 10])

  const [first, second] = ['a@1', 'a@2'].map((replica) =>
    new Replica(replica).write((own, entry) => own.deposit(entry, 2n ** 53n)),
  )
  const third = new Replica('a@3').hear(first!, second!)
  third.rights.step(100)
  third.hear(second!.hear(first!).fold('a@1')).flush().fold('a@2')
  t.equal(third.partition.own.rights(third.entry), 2n ** 54n, 'nor do two claims that it unites')
})

t.test(
  'a voided claim leaves no rights although its fold is forgotten before the write is durable',
  async (t) => {
    const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
    const heir = new Replica('b@1').hear(former).fold('a@1')
    const present = new Replica('a@3').hear(former)
    const { entry, partition } = present
    present.rights.step(100)
    present.hear(heir)
    const claim = partition.prepareFlush(10_000)!
    partition.folds.gone.retired.set('a', 'a@1')
    partition.forgetRetired('a@1')
    partition.removeDropped(Number.POSITIVE_INFINITY)
    partition.completeFlush(claim)
    t.same([partition.own.rights(entry), present.held('b@1')], [0, 10])
  },
)

t.test('a grant that an own fold cancels on its way to the journal keeps its rights here', async (t) => {
  const former = new Replica('a@1').write((own, entry) => own.deposit(entry, 10))
  const present = new Replica('a@2').hear(former).write((own, entry) => own.deposit(entry, 10))
  const { entry, partition } = present
  new FoldWriter(partition).begin('a@1')
  const fold = partition.prepareFlush(10_000)!
  partition.own.deposit(entry, 1)
  partition.own.closeGeneration()
  partition.own.grant(entry, 'a@1', 4)
  partition.completeFlush(fold)
  t.same([present.flush().held('a@2'), partition.own.rights(entry)], [21, 21])
})

t.test('a former replica that received rights and left no write', async (t) => {
  const donor = new Replica('b@1').write((own, entry) => own.deposit(entry, 5))
  donor.write((own, entry) => own.grant(entry, 'a@1', 3))
  const present = new Replica('a@2').hear(donor).claim().claim().claim()
  t.equal(present.held('a@1'), 0)
  t.equal(present.held('a@2'), 3)
})

/** It has lent four items and spent them too. Nothing was left, so freeing has passed them. Then it has paid its debt. */
function giverOfAPass(): Replica {
  const giver = new Replica('b@1').write((own, entry) => own.deposit(entry, 4))
  giver.write((own, entry) => own.grant(entry, 'a@1', 4)).write((own, entry) => own.withdraw(entry, 4))
  const freeing = new CellGc(giver.partition)
  for (let pass = 0; pass < 3; pass++) {
    freeing.begin()
    freeing.step(100)
    giver.flush()
  }
  return giver.write((own, entry) => own.deposit(entry, 4))
}

t.test('items that were passed to a replica without a cell go to its successor', async (t) => {
  const giver = giverOfAPass()
  const { ownReplica, table } = giver.partition
  t.match(table.counterValue(table.findCell(giver.entry, ownReplica.index)), {
    passed: [{ receiver: 'a@1', amount: 4 }],
  })
  t.equal(new Replica('a@2').hear(giver).claim().claim().held('a@2'), 4, 'by a claim')
  t.equal(new Replica('a@2').hear(giver).fold('a@1').held('a@2'), 4, 'by the fold')
  t.equal(new Replica('c@1').hear(giver).fold('a@1').held('c@1'), 4, 'by the fold of a retired server')
  const late = new Replica('a@2').fold('a@1').hear(giver)
  new FoldWriter(late.partition).step(100, 0)
  t.equal(late.flush().held('a@2'), 4, 'also when the pass comes after the fold')
})
