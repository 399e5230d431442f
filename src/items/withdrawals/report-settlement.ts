import type { Probe } from '../../base/ports/probe.js'
import type { Partition } from '../../state/partition/partition.js'
import type { SettlementReports } from './core/effects.js'

/** Forwards the reports of one partition's settlement core to the node's probe. */
export function reportSettlement(probe: Probe, partition: Partition): SettlementReports {
  const { name } = partition
  const self = () => partition.ownReplica.replica
  return {
    requested(donor, { item, purpose, storage, target }) {
      const receiver = self()
      probe.rightsRequested?.({ partition: name, storage, item, donor, receiver, target, purpose })
    },
    granted(receiver, { item, storage }, wanted, granted) {
      probe.rightsAnswered?.({ partition: name, storage, item, donor: self(), receiver, wanted, granted })
    },
    received(donor, { item, storage, total }) {
      probe.rightsReceived?.({ partition: name, storage, item, donor, receiver: self(), total })
    },
    decided({ id, item, replica, state, storage }, after) {
      probe.withdrawalDecided?.({ partition: name, id, replica, storage, item, before: state, after })
    },
  }
}
