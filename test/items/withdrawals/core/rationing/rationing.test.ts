import t from 'tap'
import { encodeMessage } from '../../../../../src/base/codec/encode.js'
import { asksFromTuple, asksToTuple } from '../../../../../src/items/withdrawals/borrow-messages.js'
import { Demand } from '../../../../../src/items/withdrawals/core/demand.js'
import { Dealer } from '../../../../../src/items/withdrawals/core/rationing/dealer.js'
import { REMEMBERED_MS } from '../../../../../src/items/withdrawals/core/rationing/machine.js'
import { MAX_RATIONED } from '../../../../../src/items/withdrawals/core/rationing/rationing.js'
import { Settlement } from '../../../../../src/items/withdrawals/core/settlement.js'
import { ALL_CERTAIN } from '../../../../../src/items/withdrawals/core/settlement-conditions.js'
import { CellKind } from '../../../../../src/state/model/cell.js'
import { Partition } from '../../../../../src/state/partition/partition.js'

const [SELF, OTHER] = ['a#1', 'b#1']

function server(mayServe = () => true) {
  const partition = new Partition('shared')
  partition.writeAs(SELF)
  const settlement = new Settlement(partition, undefined, {
    ...ALL_CERTAIN,
    rationing: { mayServe, capacityOf: () => Number.POSITIVE_INFINITY, reportOneOffs() {} },
  })
  settlement.setReachable(new Set([OTHER]))
  const { own, table } = partition
  const rationing = settlement.rationing!
  const entryOf = (item: string) => table.entry(table.namespace(CellKind.counter, 'pool'), item)
  return {
    partition,
    rationing,
    lack: (item: string, machine: string, nowMs = 0) =>
      rationing.allow(entryOf(item), { machine, amount: 1, takes: 'any' }, 0, nowMs),
    claim: (level: number, target: number, nowMs = 0) =>
      settlement.borrowAsked(
        OTHER,
        {
          storage: 'pool',
          item: 'ore',
          purpose: 'reserve',
          known: 0,
          target,
          standing: { weight: 1, level, batch: 1, floor: 0 },
        },
        nowMs,
      ),
    /** Returns all that has been granted so far. */
    deposit(amount: number, nowMs = 0, item = 'ore') {
      own.deposit(entryOf(item), amount)
      rationing.deposited(entryOf(item), amount, nowMs)
      settlement.run(nowMs, 100)
      return own.grantedTotal(entryOf(item), OTHER)
    },
    passRound(nowMs: number) {
      for (let tick = 0; tick < 10; tick++) settlement.tick(nowMs + 100 * tick)
    },
  }
}

t.test(
  'a standing claim gets no more than its level, nor than its target however often it arrives',
  async (t) => {
    const [byLevel, byTarget] = [server(), server()]
    byLevel.claim(30, 1_000)
    t.equal(byLevel.deposit(100), 30)
    for (let repeat = 0; repeat < 3; repeat++) {
      byTarget.claim(1_000, 40)
      t.equal(byTarget.deposit(100), 40)
    }
  },
)

t.test('a claim stands until it is first served, and then for ten seconds', async (t) => {
  const { claim, deposit } = server()
  claim(1_000, 4_000)
  t.equal(deposit(1, 300_000), 1)
  t.equal(deposit(1, 309_000), 2)
  t.equal(deposit(1, 310_000), 2)
})

t.test("a claim outlasts its holder's stable point, which moves whenever any item is used up", async (t) => {
  const { claim, deposit, partition } = server()
  claim(100, 400)
  partition.ownReplica.stableUpTo = 9
  t.equal(deposit(10), 10)
})

t.test('a claim that is withdrawn, or may not be served, gets nothing', async (t) => {
  const [withdrawn, barred] = [server(), server(() => false)]
  for (const { claim } of [withdrawn, barred]) claim(100, 400)
  withdrawn.claim(0, 0)
  t.strictSame([withdrawn.deposit(10), barred.deposit(10)], [0, 0])
})

t.test(
  'items and machines are bounded, unique items give way, and all are forgotten in the end',
  async (t) => {
    const { deposit, lack, passRound, rationing } = server()
    lack('ore', 'furnace')
    deposit(1)
    passRound(0)
    for (let item = 0; item < MAX_RATIONED.items + 10; item++) lack(`sword_${item}`, 'sorter', 1_000)
    t.strictSame(rationing.sizes, { items: MAX_RATIONED.items, machines: MAX_RATIONED.items })
    for (let machine = 0; machine < MAX_RATIONED.machines; machine++) lack('ore', `furnace ${machine}`, 1_000)
    t.equal(rationing.sizes.machines, MAX_RATIONED.machines)
    passRound(130_000)
    t.equal(rationing.sizes.items, 1, 'only the item that was produced is left')
    passRound(REMEMBERED_MS + 2_000)
    t.strictSame(rationing.sizes, { items: 0, machines: 0 })
  },
)

t.test('the visits of many machines share one deal', async (t) => {
  const { deposit, lack, partition, rationing } = server()
  const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 'pool'), 'ore')
  const names = Array.from({ length: 500 }, (_, machine) => `furnace ${machine}`)
  for (const name of names) lack('ore', name)
  deposit(1_500)
  const deals = t.capture(Dealer.prototype, 'deal', Dealer.prototype.deal)
  const allowed = names.map((machine) => rationing.allow(entry, { machine, amount: 1, takes: 'any' }, 1, 0))
  t.strictSame(new Set(allowed), new Set([1]))
  t.equal(deals().length, 1)
})

t.test('the bytes of a standing claim', async (t) => {
  const standing = { weight: 1.5, level: 256, batch: 64, floor: 5, unsaved: 6 }
  const ask = { storage: 'pool', item: 'ore', target: 1_024, purpose: 'reserve', known: 7, standing } as const
  const tuple = asksToTuple({ partition: 'shared', from: SELF, to: OTHER }, [ask])
  t.equal(
    Buffer.from(encodeMessage(tuple)).toString('hex'),
    '8511667368617265646361233181' + '8d64706f6f6c636f7265190400f407f4f4f4189619010018400506' + '63622331',
  )
  t.match(asksFromTuple(tuple), [ask])
})

t.test(
  'no reserve is fetched of an item that has just run out, unless all can have one or its caller cannot wait',
  async (t) => {
    const demand = new Demand(0)
    demand.add(100, 0)
    t.notOk(demand.isBeyondSupply(50, 8, 0))
    t.ok(demand.isBeyondSupply(0, 8, 0))
    t.ok(demand.isBeyondSupply(500, 8, 1_000))
    t.notOk(demand.isBeyondSupply(1_600, 8, 1_000))
    t.notOk(demand.isBeyondSupply(50, 8, 5_000))
    t.ok(demand.isBeyondSupply(0, 8, 6_000))
    demand.keep(10, 6_000)
    t.notOk(demand.isBeyondSupply(50, 8, 6_000))
    t.ok(demand.isBeyondSupply(0, 8, 7_000))
    demand.overdrew(1, 7_000)
    t.notOk(demand.isBeyondSupply(50, 8, 7_000))
  },
)
