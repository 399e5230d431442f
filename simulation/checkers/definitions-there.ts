import { definitionHash, hashOfDefinition } from '../../src/base/model/items/large-item.js'
import { inspect } from '../../src/node/inspect.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import type { Checker } from './checker.js'

/** A server that has a cell of a large item has the text behind the hash in its key, and no other text (D6). */
export function definitionsThere(run: Run): Checker {
  const observe = () => {
    if (run.options.workload !== 'items') return
    for (const { name, node, number } of run.cluster.servers) {
      for (const partition of node ? inspect(node).partitions.values() : []) {
        for (const key of largeItems(partition)) {
          run.checked('D6')
          const text = partition.definitions.get(definitionHash(key)!)
          if (text !== undefined && hashOfDefinition(text) === definitionHash(key)) continue
          run.fail('D6', `${name} has cells of ${key} and ${text ? 'another text' : 'no text'}`, number)
        }
      }
    }
  }
  return { invariants: ['D6'], observe, atEnd: observe }
}

/** Keys of the large items that the partition has cells of. */
function* largeItems({ table }: Partition): IterableIterator<string> {
  for (const { kind, entries } of allNamespaces(table)) {
    if (kind !== CellKind.counter) continue
    for (const [key, entry] of entries) {
      if (definitionHash(key) !== undefined && table.cellsOf(entry).length > 0) yield key
    }
  }
}
