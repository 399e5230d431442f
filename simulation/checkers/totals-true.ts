import { inspect } from '../../src/node/inspect.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Run } from '../run/run.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import type { Checker } from './checker.js'

/**
 * The running totals of each storage equal a scan of its counters (C5). They are only ever adjusted, so an error from
 * any merge, fold, rename or garbage collection of the run is still there at the end.
 */
export function totalsTrue(run: Run): Checker {
  return {
    invariants: ['C5'],
    atEnd() {
      for (const { node, number } of run.cluster.servers) {
        for (const { table } of node ? inspect(node).partitions.values() : []) {
          for (const { entries, kind, name, totalItems, totalKinds } of allNamespaces(table)) {
            if (kind !== CellKind.counter) continue
            const held = [...entries.values()]
              .map((entry) => BigInt(table.total(entry)))
              .filter((total) => total > 0n)
            const items = held.reduce((sum, total) => sum + total, 0n)
            run.checked('C5')
            if (items === BigInt(totalItems) && held.length === totalKinds) continue
            const totals = `${totalItems} items of ${totalKinds} kinds`
            run.fail(
              'C5',
              `${name} holds ${items} items of ${held.length} kinds, but its totals say ${totals}`,
              number,
            )
          }
        }
      }
    },
  }
}
