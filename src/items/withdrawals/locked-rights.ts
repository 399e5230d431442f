import type { ReplicaId } from '../../base/model/identity.js'
import { RECLAIM_REMEDY } from '../../base/model/remedies.js'
import { isUpTo } from '../../state/model/fold.js'
import type { Quantity } from '../../state/model/rights.js'
import type { Partition } from '../../state/partition/partition.js'

/**
 * Explains a refused withdrawal if some of the rights are left to a process on another copy of this server's data
 * directory, where no retry can get them. That process also claims the rights of the replicas before its own.
 */
export function lockedRightsRemedy(
  { writtenElsewhere }: Partition,
  rights: ReadonlyMap<ReplicaId, Quantity>,
): string | undefined {
  let locked = 0n
  for (const [replica, held] of rights)
    if (held > 0 && [...writtenElsewhere].some((other) => isUpTo(replica, other))) locked += BigInt(held)
  if (locked === 0n) return undefined
  return `${locked} are out of reach, because another copy of this server's data directory may still spend them. ${RECLAIM_REMEDY}`
}
