import { inspect, type NodeInspection } from '../../src/node/inspect.js'
import type { Partition } from '../../src/state/partition/partition.js'
import type { Run } from '../run/run.js'
import { heldRights } from '../withdrawals/held-rights.js'
import type { Checker } from './checker.js'

/** A server that leaves while it is linked with one that stays takes no rights with it (F5). */
export function rightsHandedOver(run: Run): Checker {
  // The cluster no longer shows a node that is stopping.
  const nodes = new Map<number, NodeInspection>()
  run.onRunning(({ number }, node) => nodes.set(number, inspect(node)))
  run.probes.on('handOverEnded', ({ isGiven, isLate, partitions: names }, server) => {
    const partitions = names.flatMap((name) => nodes.get(server)?.partitions.get(name) ?? [])
    // On a slow disk the time ends before a grant that came late is passed on. The successor folds it.
    if (isLate && partitions.some(isWriting)) return
    for (const partition of partitions) {
      // A world that is only about to be dropped stays hosted if any rights are left.
      if (partition.takes !== 'everything' && !isGiven) continue
      const { replica } = partition.ownReplica
      run.checked('F5')
      for (const { held, item } of heldRights(partition, (holder) => holder === replica))
        run.fail('F5', `${replica} leaves with rights to ${held} ${item}`, undefined)
    }
  })
  return { invariants: ['F5'] }
}

function isWriting(partition: Partition): boolean {
  return [...partition.generationsUnderWay()].some((generation) => generation.length > 0)
}
