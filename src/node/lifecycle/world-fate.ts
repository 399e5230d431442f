/**
 * Decides what has become of a world that a retired server's former journal holds (invariant F15). A list of hosts cannot tell, because
 * a host may have begun the world anew, or may have it from a server that is gone. This compares the writers of the two copies instead.
 */

import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { heldRows } from '../../mesh/membership/core/host-entry.js'
import type { Portion } from '../../mesh/membership/core/retirement.js'
import { CellKind } from '../../state/model/cell.js'
import { foldedBy, isOfServer } from '../../state/model/fold.js'
import type { Partition } from '../../state/partition/partition.js'
import { isComplete } from '../../state/partition/replica-state.js'

/** 'kept': the mesh has the world. 'lost': it has nothing of it. 'uncertain': it may have all, some or none of it. */
export type Fate = 'kept' | 'lost' | 'uncertain'

/** The replicas whose writes a copy of a world is made of. */
export interface Origins {
  readonly writers: readonly ReplicaId[]
  /** The replicas that a writer has folded. A successor reuses its fold cell, so only its latest folds show. */
  readonly folded: readonly ReplicaId[]
  /** Whether all cells of those writers have arrived. */
  readonly isComplete: boolean
}

export interface FormerWorld extends Origins {
  readonly retired: ReplicaId
  /** The retirement's portion of the world. There is none if no remaining server held a write of the retired one there. */
  readonly portion: Pick<Portion, 'successor'> | undefined
  /** False if the server has been retired again since. It may then have had the same world once more. */
  readonly isLatest: boolean
}

export interface PresentWorld {
  /** Undefined if this server does not host the world. */
  readonly here: Origins | undefined
  readonly hasOtherHost: boolean
  /** Whether a replica is still that of a member. */
  readonly isCurrent: (replica: ReplicaId) => boolean
}

/** `FoldIndex` forgets a fold when the retirement is over, so this reads the cells. */
export function originsOf(partition: Partition): Origins {
  const { table } = partition
  const folded: ReplicaId[] = []
  for (const entry of table.findNamespace(CellKind.fold, '')?.entries.values() ?? []) {
    for (const row of table.cellsOf(entry)) {
      const last = foldedBy(table.objectValue(row), partition.replicaAt(table.replicaOf(row)))
      if (last !== undefined) folded.push(last)
    }
  }
  return {
    writers: heldRows(partition).map(({ replica }) => replica),
    folded,
    isComplete: partition.replicas().every(isComplete),
  }
}

/** 'kept' holds at once. The other answers need a copy here that has caught up with every host. */
export function fateOf(former: FormerWorld, { hasOtherHost, here, isCurrent }: PresentWorld): Fate {
  if (here === undefined && hasOtherHost) return 'uncertain'
  const { writers = [] } = here ?? {}
  // A host that has never received the world still writes a fold of the retired replica, with nothing in it.
  const isEmptyFold = (replica: ReplicaId) => replica === former.retired && !former.portion && former.isLatest
  const folded = here?.folded.filter((replica) => !isEmptyFold(replica)) ?? []
  const isHere = (replica: ReplicaId) => writers.includes(replica) || folded.includes(replica)
  if (here?.isComplete && isKept(former, isHere)) return 'kept'
  const mayShareWrites =
    // A member that has dropped the world still has its own cells, and brings them along when it hosts the world again.
    former.writers.some((writer) => isHere(writer) || isCurrent(writer)) ||
    // A fold hides whose writes it includes, in either copy. The mesh's copy is the older one after a restore from a backup.
    folded.length > 0 ||
    (former.folded.length > 0 && writers.some((writer) => !isOfServer(writer, former.retired)))
  return mayShareWrites || !former.isLatest ? 'uncertain' : 'lost'
}

function isKept(
  { retired, portion, writers }: FormerWorld,
  isHere: (replica: ReplicaId) => boolean,
): boolean {
  const latest = writers.filter((one) => !writers.some((other) => other > one && isOfServer(other, one)))
  const others = latest.filter((writer) => !isOfServer(writer, retired))
  if (!others.every(isHere)) return false
  // Without a portion, the list of unsent writes has all that the retired server wrote there.
  if (portion === undefined) return latest.some(isHere)
  const carriers = [serverOfReplica(retired), portion.successor]
  return isHere(retired) || latest.some((one) => isHere(one) && carriers.includes(serverOfReplica(one)))
}
