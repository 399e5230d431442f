import type { Delta } from '../../../state/model/cell.js'
import type { GoneServers } from '../../../state/model/gone-servers.js'
import type { Partition } from '../../../state/partition/partition.js'

/** Whether a fold or a retirement may have gone ahead without these writes, so that they must not be merged (invariants F3, F4, F7). */
export function comesTooLate(partition: Partition, delta: Delta, gone: Pick<GoneServers, 'takes'>): boolean {
  if (partition.folds.isReleased(delta.replica) || !gone.takes(delta.partition, delta.replica, delta.to))
    return true
  return partition.folds.gone.holdsBack(delta)
}
