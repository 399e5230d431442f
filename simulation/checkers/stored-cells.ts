import { inspect } from '../../src/node/inspect.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** A write this recent may still be on its way to the store when the run ends. */
const UNDER_WAY_US = 500_000

/** The store that servers share has all cells that any of them has, whatever it lost (B1). */
export function storedCells(run: Run): Checker {
  /** What the servers had at two recent moments. */
  let earlier = new Map<string, number>()
  let later = earlier
  let sampledUs = 0
  return {
    invariants: ['B1'],
    observe() {
      if (!run.store || run.nowUs - sampledUs < UNDER_WAY_US) return
      sampledUs = run.nowUs
      earlier = later
      later = new Map([...positionsIn(run)].map(({ key, known }) => [key, known]))
    },
    atEnd() {
      if (!run.store) return
      const { cells } = run.store.contents
      for (const { key, known, partition, replica, server } of positionsIn(run)) {
        run.checked('B1')
        const has = cells.positions(partition).find((position) => position.replica === replica)?.to ?? 0
        if (has >= Math.min(known, earlier.get(key) ?? 0)) continue
        run.fail(
          'B1',
          `${server.name} has ${replica} up to ${known}, and the store up to ${has}`,
          server.number,
        )
      }
    },
  }
}

function* positionsIn(run: Run) {
  for (const server of run.cluster.servers) {
    for (const partition of server.node === undefined ? [] : inspect(server.node).partitions.values()) {
      for (const { known, replica } of partition.replicas()) {
        if (known === 0 || partition.folds.isReleased(replica)) continue
        const key = `${server.name} ${replica} ${partition.name}`
        yield { key, known, partition: partition.name, replica, server }
      }
    }
  }
}
