import { inspect, type NodeInspection } from '../../src/node/inspect.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Run } from '../run/run.js'
import { neededForUndo } from '../withdrawals/needed-for-undo.js'
import type { Checker } from './checker.js'

/** A server that stays a member never gives a keeper, unasked, the rights that its undo log needs (P3). */
export function undoRightsKept(run: Run): Checker {
  // The cluster no longer shows a node that is stopping.
  const nodes = new Map<number, NodeInspection>()
  run.onRunning(({ number }, node) => nodes.set(number, inspect(node)))
  run.probes.on('rightsHandedOver', (event, server) => {
    const { cause, donor, item, storage } = event
    if (cause === undefined) return
    run.coverage.count('keepers', cause)
    const node = nodes.get(server)!
    if (node.namesOf(item).length > 1) run.coverage.count('keepers', 'renamed item')
    const { least } = neededForUndo(node, event)
    if (least === 0n) return
    const { own, table } = node.partitions.get(event.partition)!
    const { entries } = table.awakeNamespace(CellKind.counter, storage)!
    const rows = node.namesOf(item).flatMap((name) => entries.get(name) ?? [])
    const left = rows.reduce((sum, entry) => sum + BigInt(own.rights(entry)), 0n)
    run.checked('P3')
    if (left < least)
      run.fail('P3', `${donor} has kept ${left} ${item} in ${storage}, but an undo needs ${least}`, server)
  })
  return { invariants: ['P3'] }
}
