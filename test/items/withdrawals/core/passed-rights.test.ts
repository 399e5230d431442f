import t from 'tap'
import type { BorrowAsk, Effect } from '../../../../src/items/withdrawals/core/effects.js'
import { Settlement } from '../../../../src/items/withdrawals/core/settlement.js'
import { CellGc } from '../../../../src/state/gc/cell-gc.js'
import { Partition } from '../../../../src/state/partition/partition.js'
import { Holder, NOW, PLACE } from './holder.js'

/** A server that frees cells, and knows one other server. */
class Server extends Holder {
  readonly partition: Partition
  readonly settlement: Settlement
  private readonly freeing: CellGc

  constructor(readonly replica: string) {
    super()
    const partition: Partition = new Partition('p', (entry) => this.settlement?.changed(entry))
    partition.writeAs(replica)
    this.partition = partition
    this.settlement = new Settlement(partition)
    this.freeing = new CellGc(partition)
  }

  /** Goes over its cells twice: what was written lately may be in use. */
  free(other: Server): this {
    for (let pass = 0; pass < 2; pass++) {
      this.freeing.begin()
      this.freeing.held(other.partition.known(this.replica))
      this.freeing.step(100)
      this.flush()
    }
    return this
  }

  /** Takes items out, whether it has the rights or not. Returns what it asks others for. */
  take(amount: number, id: string): BorrowAsk[] {
    this.settlement.withdraw({ ...PLACE, amount, id }, NOW)
    return this.asks()
  }

  asks(): BorrowAsk[] {
    while (this.settlement.run(NOW, 10));
    const effects: Effect[] = this.settlement.takeEffects()
    return effects.flatMap((effect) => (effect.type === 'borrow' ? effect.asks : []))
  }

  /** Another server asks it for rights. Returns how many it gives. */
  give(receiver: Server, ask: BorrowAsk): number {
    const before = Number(this.partition.own.rights(this.entry))
    this.settlement.borrowAsked(receiver.replica, ask, NOW)
    this.flush()
    return before - Number(this.partition.own.rights(this.entry))
  }
}

t.test('a request that was made before items were passed gets no more than it asks for', async (t) => {
  const [a, b] = [new Server('a@1').deposit(3), new Server('b@1')]
  b.hear(a).settlement.setReachable(new Set([a.replica]))
  t.equal(a.give(b, b.take(2, 'id-1')[0]!), 2)
  b.hear(a)
  const [late] = b.take(1, 'id-2')
  t.match(late, { target: 3 })
  // Another request of the same server comes first, so that nothing is left.
  t.equal(a.give(b, late!), 1)
  a.hear(b.flush()).free(b).deposit(10)
  t.equal(a.partition.own.grantedTotal(a.entry, b.replica), 0, 'all was passed')
  t.equal(a.give(b, late!), 0, 'it has been answered')
  t.equal(a.give(b, { ...late!, target: 4 }), 1)
  t.equal(a.give(b, { ...late!, target: 4 }), 0)

  for (let round = 0; round < 4; round++) {
    b.hear(a).free(a)
    a.hear(b).free(b)
  }
  const { ownReplica, table } = a.partition
  t.equal(table.counterValue(table.findCell(a.entry, ownReplica.index)).passed, undefined)
  t.equal(a.give(b, { ...late!, target: 5 }), 0, 'nobody knows any more what it had been granted')
  const { known: _, ...former } = late!
  t.equal(a.give(b, { ...former, target: 2 }), 1, 'a server that passes nothing names its totals')
})

t.test('rights that arrive and are passed at once answer the request for them', async (t) => {
  const [a, b] = [new Server('a@1').deposit(1), new Server('b@1')]
  b.hear(a).settlement.setReachable(new Set([a.replica]))
  const [first] = b.take(1, 'id-1')
  a.hear(b.flush())
  t.equal(a.give(b, first!), 1)
  a.free(b).deposit(5)
  b.hear(a)
  t.same(b.asks(), [])
  const [second] = b.take(1, 'id-2')
  t.match(second, { target: 1 }, 'it does not wait for the first one')
  t.equal(a.give(b, second!), 1)
})
