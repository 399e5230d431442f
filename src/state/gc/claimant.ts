import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { CellKind } from '../model/cell.js'
import { foldedBy, isOfServer, isUpTo } from '../model/fold.js'
import { despiteDamage } from '../packed/damage.js'
import type { Partition } from '../partition/partition.js'
import { hasOutcome } from '../partition/provisional.js'
import type { ReplicaState } from '../partition/replica-state.js'

/**
 * Finds a later replica of the same server that has begun to reclaim `last` or its predecessors, by a claim, a fold or
 * the settlement of a withdrawal. It wakes no storage, and guesses that a damaged one has a claim.
 */
export function claimantOf(partition: Partition, last: ReplicaId): ReplicaId | undefined {
  return partition.states
    .ofServer(serverOfReplica(last))
    .find((state) => state.replica > last && hasClaimed(partition, state, last))?.replica
}

function hasClaimed(partition: Partition, state: ReplicaState, last: ReplicaId): boolean {
  const { folds, ownReplica, table } = partition
  const receiver = (replica: ReplicaId) => isUpTo(replica, last) && !folds.isRetired(replica)
  const isOwn = state === ownReplica
  const folded = [...state.folds.map((fold) => fold.last), ...(isOwn ? foldsUnderWay(partition) : [])]
  if (folded.some((replica) => isOfServer(replica, last) && !folds.isRetired(replica))) return true
  if (isOwn && receiversUnderWay(partition).some(receiver)) return true
  if (table.counters.awakeRowsNaming(receiver).some((row) => table.replicaOf(row) === state.index))
    return true
  if (hasSettled(partition, state, receiver)) return true
  return despiteDamage(() => hasDormantClaim(partition, state, receiver)) ?? true
}

/** A withdrawal that was covered is settled without a grant. Only counters fall dormant, so this sees them all. */
function hasSettled(
  partition: Partition,
  state: ReplicaState,
  isMaker: (replica: ReplicaId) => boolean,
): boolean {
  const { own, ownReplica, table } = partition
  for (const { entries, kind } of table.awakeNamespaces()) {
    if (kind !== CellKind.provisional) continue
    for (const entry of entries.values()) {
      const made = table.cellsOf(entry).filter((row) => isMaker(partition.replicaAt(table.replicaOf(row))))
      if (made.length === 0 || made.some((row) => hasOutcome(table.objectValue(row)))) continue
      const row = table.findCell(entry, state.index)
      const pending = state === ownReplica ? own.pendingObject(entry) : undefined
      const later = pending ?? (row < 0 ? undefined : table.objectValue(row))
      if (later && hasOutcome(later)) return true
    }
  }
  return false
}

/** The summary of a storage does not say whose cell names a replica, so it only chooses the blocks to read. */
function hasDormantClaim(
  { sleepers: { cells }, table }: Partition,
  state: ReplicaState,
  receiver: (replica: ReplicaId) => boolean,
): boolean {
  const mayName = cells.testFor({ receiver, onlyWrittenBy: state })
  const writer = cells.findWriter(state)?.number
  for (let ordinal = 0; mayName && ordinal < table.storages.count; ordinal++) {
    if (table.awakeStorage(ordinal) || !mayName(ordinal)) continue
    for (const cell = cells.cellsOf(ordinal); cell.next(); )
      if (cell.writer === writer && cell.value().granted.some(([replica]) => receiver(replica))) return true
  }
  return false
}

function foldsUnderWay({ own, ownReplica, table }: Partition): ReplicaId[] {
  return [...(table.findNamespace(CellKind.fold, '')?.entries.values() ?? [])].flatMap((entry) => {
    const value = own.pendingObject(entry)
    return (value && foldedBy(value, ownReplica.replica)) ?? []
  })
}

/** A claim counts even if a later write gives it back, since the two reach the other servers one by one. */
function receiversUnderWay(partition: Partition): ReplicaId[] {
  return partition
    .generationsUnderWay()
    .flatMap((changes) => changes.flatMap(({ granted }) => [...(granted?.keys() ?? [])]))
}
