/**
 * Recognises that a replica has been folded both by a later one of its server and by another server as its heir. Whatever both
 * folds carry counts twice. That cannot be undone, and the evidence goes with the retirement, so it has to be reported at once.
 */

import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { isOfServer, isUpTo } from '../../../state/model/fold.js'
import type { Partition } from '../../../state/partition/partition.js'
import { isComplete, type ReplicaState } from '../../../state/partition/replica-state.js'
import type { Retirement } from './retirement.js'

/** Whether the open retirement has another heir in this partition than a replica that has folded its own past there. */
export function hasRivalHeir({ last, phase, portions }: Retirement, partition: Partition): boolean {
  const server = serverOfReplica(last)
  const heir = portions.find((portion) => portion.partition === partition.name)?.successor
  if (phase !== 'taken' || heir === undefined || heir === server) return false
  // A replica that also folds another server may have inherited the heir's own work.
  const foldsOnlyItsPast = ({ folds }: ReplicaState) => folds.every((fold) => isOfServer(fold.last, last))
  return partition.states
    .ofServer(server)
    .some((state) => hasFoldedPast(state, last) && isComplete(state) && foldsOnlyItsPast(state))
}

/** Whether this is a later replica than `last`, and has folded `last` or an earlier one of its server. */
export function hasFoldedPast({ folds, replica }: ReplicaState, last: ReplicaId): boolean {
  return replica !== last && isUpTo(last, replica) && folds.some((fold) => isUpTo(fold.last, last))
}

export function describeDoubleFold(last: ReplicaId): string {
  return `both a replacement of ${serverOfReplica(last)} and another server have reclaimed what ${last} wrote, so all that it ever deposited or withdrew may count twice. Compare the storages with a backup or with \`silo-mesh ledger --all\``
}
