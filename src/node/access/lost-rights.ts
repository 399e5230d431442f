import { serverOfReplica } from '../../base/model/identity.js'
import { visitStorages } from '../../state/partition/dormant/scans.js'
import { coreOf } from '../internals.js'
import type { MeshNode } from '../mesh-node.js'

/** The items whose rights lie with a retired server, a silent disposable one or a former incarnation. It wakes every storage, so only a chaos run uses it. */
export function lockedOn(node: MeshNode): number {
  const core = coreOf(node)
  const { view } = core
  const isLost = (server: string) =>
    view.isDisposable(server) && !view.isHeard(server) && server !== node.identity.serverId
  let locked = 0
  for (const partition of core.partitions())
    for (const { entries } of visitStorages(partition))
      for (const entry of entries.values())
        for (const [holder, held] of partition.rightsOf(entry))
          if (held > 0 && (view.isFormer(holder) || isLost(serverOfReplica(holder)))) locked += Number(held)
  return locked
}
