import { openJournal } from '../../src/durable/journal/open-journal.js'
import { MeshNode, type MeshNodeOptions } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { encodeDelta } from '../../src/state/codec/delta-encoder.js'
import type { CounterCell, CounterValue } from '../../src/state/model/cell.js'
import { isTakenElsewhere, itemName, KINDS, STOCK, storageName, TAKEN_ELSEWHERE } from './million-storages.js'

const CELLS_A_DELTA = 1_000
/** A prime that divides no count of cells, so that its multiples visit every cell once, far apart. */
const STRIDE = 7_368_787
const SECOND_REPLICA = `second@${'0'.repeat(31)}1`

/**
 * Writes the data directory of a server without dormant storages, as earlier releases leave it, and returns its number of
 * cells. The second server has a cell for every item of every third storage. The cells are in scattered order, which is
 * the worst case for a load. They go straight into the journal, because a node would need 5 GB to write them.
 */
export async function writeFormerDirectory(options: MeshNodeOptions, storages: number): Promise<number> {
  const node = await MeshNode.start(options)
  await node.ready
  await node.flush()
  const { partitions, replica } = node.status()
  await node.stop()
  const environment = createRealEnvironment()
  const letProcessEnd = environment.keepProcessAlive()
  const { journal } = await openJournal({ environment, directory: options.dataDir!, replay: () => undefined })
  const write = async (writer: string, after: number, count: number, cellAt: (at: number) => Unnumbered) => {
    for (let first = 0; first < count; first += CELLS_A_DELTA) {
      const cells = Array.from({ length: Math.min(CELLS_A_DELTA, count - first) }, (_, offset) => {
        const { storage, kind, value } = cellAt(((first + offset) * STRIDE) % count)
        const number = after + first + offset + 1
        return {
          kind: 0,
          number,
          namespace: storageName(storage),
          key: itemName(storage, kind),
          value,
        } as const
      })
      const to = cells.at(-1)!.number
      journal.append([
        encodeDelta({
          partition: '',
          replica: writer,
          from: after + first,
          to,
          horizon: to,
          repair: false,
          cells,
        }),
      ])
      if (first % (50 * CELLS_A_DELTA) === 0) await journal.whenDurable(journal.appended)
    }
    return count
  }
  const ownCells = await write(replica, lastNumberIn(partitions, replica), storages * KINDS, (at) => {
    const [storage, kind] = [Math.floor(at / KINDS), at % KINDS]
    const granted = isTakenElsewhere(storage, kind) ? [[SECOND_REPLICA, TAKEN_ELSEWHERE] as const] : []
    return { storage, kind, value: { ...NOTHING, deposited: STOCK, granted } }
  })
  const otherCells = await write(SECOND_REPLICA, 0, Math.ceil(storages / 3) * KINDS, (at) => {
    const [storage, kind] = [3 * Math.floor(at / KINDS), at % KINDS]
    const change = isTakenElsewhere(storage, kind) ? { withdrawn: TAKEN_ELSEWHERE } : { deposited: 1 }
    return { storage, kind, value: { ...NOTHING, ...change } }
  })
  await journal.close()
  letProcessEnd()
  return ownCells + otherCells
}

const NOTHING: CounterValue = { deposited: 0, withdrawn: 0, compensated: 0, granted: [] }

interface Unnumbered extends Pick<CounterCell, 'value'> {
  readonly storage: number
  readonly kind: number
}

function lastNumberIn([shared]: ReturnType<MeshNode['status']>['partitions'], replica: string): number {
  return shared!.versionVector[replica] ?? 0
}
