import type { Acknowledgements } from '../../mesh/gossip/core/acknowledgements.js'
import type { MeshView } from '../../mesh/membership/mesh-view.js'
import type { Partition } from '../../state/partition/partition.js'
import type { SettlementConditions } from './core/settlement-conditions.js'

/** The conditions of a settlement that follow from the membership alone. */
export function memberConditions(view: MeshView, partition: Partition, acknowledgements: Acknowledgements) {
  return {
    knowsFormer: () => view.formerWrites.maySucceed(partition, acknowledgements),
    isSuperseded: (replica) => view.isSuperseded(replica),
    hasWritten: (replica) => view.hasWritten(replica),
    knowsGrants: () => view.formerWrites.hasCaughtUp(partition),
  } satisfies Partial<SettlementConditions>
}
