import t from 'tap'
import { cellsInRuns } from '../../../src/durable/commit/snapshotter.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { DELTA_BYTES } from '../../../src/state/model/limits.js'
import { Partition } from '../../../src/state/partition/partition.js'

const replicaOf = (server: string) => `${server}@${'0'.repeat(31)}1`
const feeder = replicaOf('feeder')
const value = { deposited: 1, withdrawn: 0, compensated: 0, granted: [] }

function load(partition: Partition, count: number, replica = feeder): void {
  const from = partition.replica(replica)?.known ?? 0
  const cells = Array.from({ length: count }, (_, at) => {
    const number = from + at + 1
    return { kind: CellKind.counter, number, namespace: `vault-${number}`, key: 'test:ore', value }
  })
  partition.merge({ partition: '', replica, from, to: from + count, horizon: 1e9, repair: false, cells })
}

t.test('a snapshot writes one delta in each turn while nothing arrives', async (t) => {
  const partition = new Partition('')
  load(partition, 20_000)
  const lengths = [...cellsInRuns(partition, feeder, false)].map((run) => run.length)
  t.ok(lengths.length >= 5)
  t.same(new Set(lengths), new Set([1]))
})

for (const [writer, deltasATurn, mostTurns] of [
  ['feeder', 1, 6],
  ['other', 1, 6],
  ['feeder', 7, 4],
] as const)
  t.test(`a snapshot hurries while ${writer} brings ${deltasATurn} full deltas in each turn`, async (t) => {
    const partition = new Partition('')
    load(partition, 20_000)
    const perDelta = partition.deltaSince(feeder, 0, DELTA_BYTES)!.cells.length
    let turns = 0
    for (const _ of cellsInRuns(partition, feeder, false)) {
      if (++turns > mostTurns) break
      load(partition, deltasATurn * perDelta, replicaOf(writer))
    }
    t.ok(turns <= mostTurns, `it ended after ${turns} turns`)
  })
