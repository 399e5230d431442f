import t from 'tap'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { Partition } from '../../../src/state/partition/partition.js'

const STORAGES = 5_000
const feeder = `feeder@${'0'.repeat(31)}1`

/** Merges one delta that sets the same cell of every storage. */
function depositEverywhere(partition: Partition, prefix: string, deposited: number, writesToCome = 0): void {
  const from = partition.known(feeder)
  const value = { deposited, withdrawn: 0, compensated: 0, granted: [] }
  const cells = Array.from({ length: STORAGES }, (_, at) => {
    return { kind: CellKind.counter, number: from + at + 1, namespace: prefix + at, key: 'test:ore', value }
  })
  const to = from + STORAGES
  partition.merge({
    partition: '',
    replica: feeder,
    from,
    to,
    horizon: to + writesToCome,
    repair: false,
    cells,
  })
}

/** Returns how many dormant storages are awake after each of three deltas that overwrite them all. */
function awakeAfterOverwrites({ isReplay = false, writesToCome = 0 }): number[] {
  const partition = new Partition('')
  partition.sleepers.isEnabled = true
  if (!isReplay) partition.writeAs(`self@${'0'.repeat(31)}1`)
  // A small state stays in rows, so this first delta only makes the state large.
  depositEverywhere(partition, 'awake-', 1)
  depositEverywhere(partition, 'vault-', 1)
  return [2, 3, 4].map((deposited) => {
    depositEverywhere(partition, 'vault-', deposited, writesToCome)
    return [...partition.table.awakeNamespaces()].filter(({ name }) => name.startsWith('vault-')).length
  })
}

t.same(awakeAfterOverwrites({}), [0, 256, 512], 'a second overwrite wakes a storage, a few in each delta')
t.same(awakeAfterOverwrites({ isReplay: true }), [0, STORAGES, STORAGES], 'a replay wakes them all at once')
for (const isReplay of [false, true])
  t.same(
    awakeAfterOverwrites({ isReplay, writesToCome: DEFAULT_TUNING.dormancy.crowdedCells }),
    [0, 0, 0],
    'none wakes if the writes that are still to come might not fit into memory',
  )
