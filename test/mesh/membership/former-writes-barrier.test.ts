import t from 'tap'
import { Acknowledgements } from '../../../src/mesh/gossip/core/acknowledgements.js'
import type { DigestMessage } from '../../../src/mesh/gossip/core/messages.js'
import type { FormerWritesBarrier } from '../../../src/mesh/membership/former-writes-barrier.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'
import { barrierOf } from './barrier.js'

const FORMER = 'a@1'
const OTHER = 'c@1'

function digest(number: number, ofOther = 0, other = OTHER): DigestMessage {
  const rows = [
    { replica: FORMER, sequence: number, horizon: 99 },
    { replica: other, sequence: ofOther, horizon: 99 },
  ]
  return {
    partitions: [{ partition: '', rows }],
    received: 0,
    afterGap: false,
    wantsReply: false,
    more: false,
  }
}

function withWrites(count: number): { partition: Partition; former: Partition } {
  const [former, partition] = [new Partition(''), new Partition('')]
  former.writeAs(FORMER)
  partition.writeAs('a@2')
  for (let number = 0; number < count; number++) {
    former.own.deposit(former.table.entry(former.table.namespace(CellKind.counter, 's'), 'x'), 1)
    former.completeFlush(former.prepareFlush(1000)!)
  }
  return { partition, former }
}

t.test('the latest report of a server counts: it may have lost what it reported before', async (t) => {
  const { partition, former } = withWrites(4)
  partition.merge(former.deltaSince(FORMER, 0, 1000)!)
  const writes = barrierOf('a', ['a', 'b'], partition)
  writes.graceIsOver()
  t.same(writes.missing(partition), ['b'])
  writes.heardFrom('b', digest(7))
  t.notOk(writes.areKnown(partition))
  writes.heardFrom('b', digest(4))
  t.ok(writes.areKnown(partition), 'it has lost the rest, and nobody else has it')
  writes.heardFrom('b', digest(5))
  t.notOk(writes.areKnown(partition))
})

t.test('a number that has been reached is not enough: overwritten cells may be missing', async (t) => {
  const { partition, former } = withWrites(4)
  partition.merge({ ...former.deltaSince(FORMER, 0, 1000)!, horizon: 9 })
  const writes = barrierOf('a', ['a', 'b'], partition)
  writes.graceIsOver()
  writes.heardFrom('b', digest(4))
  t.notOk(writes.areKnown(partition))
  partition.replica(FORMER)!.agreedAt = 4
  t.ok(writes.areKnown(partition))
})

t.test('the reports of a server that has left the mesh count no more', async (t) => {
  const { partition } = withWrites(0)
  const left = new Set<string>()
  const writes = barrierOf('a', ['a', 'b', 'c'], partition, { hasLeft: (server) => left.has(server) })
  writes.graceIsOver()
  writes.heardFrom('c', digest(7))
  writes.heardFrom('b', digest(0))
  t.notOk(writes.areKnown(partition))
  left.add('c')
  t.ok(writes.areKnown(partition))
})

t.test(
  'a former replica that has taken items is known together with the cells that passed them',
  async (t) => {
    const { partition, former } = withWrites(4)
    partition.merge(former.deltaSince(FORMER, 0, 1000)!)
    const writes = barrierOf('a', ['a', 'b'], partition, { hasLeft: (server) => server === 'c' })
    writes.graceIsOver()
    writes.heardFrom('b', digest(4, 5))
    t.notOk(writes.areKnown(partition), 'even if it has taken nothing, since they may name a further member')
    partition.replica(FORMER)!.stableUpTo = 3
    t.notOk(writes.areKnown(partition))
    writes.heardFrom('b', digest(4, 9))
    const cells = [{ kind: CellKind.event, number: 5, namespace: '', key: 'x', value: [0] as const }]
    partition.merge({ partition: '', replica: OTHER, from: 0, to: 5, horizon: 9, repair: false, cells })
    t.ok(writes.areKnown(partition), 'what was written since the first report does not matter')
  },
)

t.test('a replica that others have dropped is replaced by what its successor has written', async (t) => {
  const { partition, former } = withWrites(4)
  partition.merge(former.deltaSince(FORMER, 0, 1000)!)
  partition.replica(FORMER)!.stableUpTo = 3
  const writes = barrierOf('a', ['a', 'b'], partition)
  writes.graceIsOver()
  writes.heardFrom('b', digest(4, 5))
  writes.heardFrom('b', digest(4, 8, 'c@2'))
  const cells = [{ kind: CellKind.event, number: 8, namespace: '', key: 'x', value: [0] as const }]
  const successor = { partition: '', replica: 'c@2', from: 0, repair: false, cells }
  t.notOk(writes.areKnown(partition))
  partition.merge({ ...successor, to: 8, horizon: 8 })
  t.ok(writes.areKnown(partition))
})

/** The barrier of a server that has loaded its former writes, but no member cell. */
function amongStrangers(): { partition: Partition; writes: FormerWritesBarrier } {
  const { partition, former } = withWrites(4)
  partition.merge(former.deltaSince(FORMER, 0, 1000)!)
  const writes = barrierOf('a', ['a'], partition)
  writes.graceIsOver()
  return { partition, writes }
}

t.test('a server that has heard of no other waits for none', async (t) => {
  const { partition, writes } = amongStrangers()
  t.ok(writes.areKnown(partition))
})

t.test('a report counts although the member cell of its server has yet to arrive', async (t) => {
  const { partition, writes } = amongStrangers()
  writes.heardFrom('c', digest(4, 5))
  writes.heardFrom('newcomer', digest(0))
  t.notOk(writes.areKnown(partition))
})

t.test('a member cell may have been overwritten since the report', async (t) => {
  const { partition, writes } = amongStrangers()
  writes.heardFrom('b', digest(4, 5))
  const delta = { partition: '', replica: OTHER, horizon: 9, repair: false, cells: [] }
  partition.merge({ ...delta, from: 0, to: 5 })
  t.notOk(writes.areKnown(partition))
  partition.merge({ ...delta, from: 5, to: 9 })
  t.ok(writes.areKnown(partition))
})

t.test('stopped voters are passed only once some server has heard of the new replica', async (t) => {
  const { partition } = withWrites(1)
  const acknowledgements = new Acknowledgements(() => true)
  const barrier = barrierOf('a', ['a', 'b', 'c', 'weekend'], partition, {
    standingReportOf: (server) => ({ replica: `${server}@1`, knows: [], portions: [] }),
    isOccasional: (server) => server === 'weekend',
  })
  t.strictSame(barrier.unaware(partition, acknowledgements), ['b', 'c'])
  acknowledgements.raise('b', '', 'a@2', 1)
  t.strictSame(barrier.unaware(partition, acknowledgements), [])
})
