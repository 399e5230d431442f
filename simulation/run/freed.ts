import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import { counterContribution } from '../../src/state/model/rights.js'
import { partitionsOf } from '../withdrawals/provisionals.js'
import type { Run } from './run.js'
import { allNamespaces } from './sleep-sooner.js'

/** A healed mesh passes items on, takes them, and removes the cells within this time. */
const FREED_MS = 60_000

/**
 * Checks that the cells of items that are gone everywhere are empty, and do not outnumber a server's other cells
 * (M2).
 */
export async function freed(
  run: Run,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  if (!run.options.freesAll || run.over) return
  run.checked('M2')
  let left: string | undefined
  await pass(FREED_MS, () => {
    left = run.members.map(({ node }) => node && whyNotFreed(node)).find((found) => found !== undefined)
    return left === undefined
  })
  if (left !== undefined) run.fail('M2', `after ${FREED_MS} ms ${left}`, undefined)
}

function whyNotFreed(node: MeshNode): string | undefined {
  for (const partition of partitionsOf(node)) {
    const { ownReplica, table } = partition
    const gone: string[] = []
    let others = 0
    for (const { entries, kind } of allNamespaces(table)) {
      for (const [item, entry] of kind === CellKind.counter ? entries : []) {
        const cell = table.findCell(entry, ownReplica.index)
        if (cell < 0) continue
        if (table.total(entry) !== 0) {
          others += 1
          continue
        }
        gone.push(item)
        const { granted, passed } = table.counterValue(cell)
        const isEmpty = counterContribution(table.counterValue(cell)) === 0 && granted.length === 0
        if (!isEmpty || passed !== undefined)
          return `the cell of ${ownReplica.replica} still says something about ${item}, which is gone`
      }
    }
    if (gone.length > others)
      return `${ownReplica.replica} has cells of ${others} items, and of ${gone.length} that are gone: ${gone}`
  }
  return undefined
}
