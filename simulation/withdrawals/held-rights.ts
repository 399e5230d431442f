import type { MeshNode } from '../../src/node/mesh-node.js'
import { CellKind } from '../../src/state/model/cell.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { allNamespaces } from '../run/sleep-sooner.js'
import { partitionsOf } from './provisionals.js'

/** What some replicas have rights to, as a partition shows it. */
export function* heldRights(
  partition: Partition,
  isMeant: (holder: string) => boolean,
): IterableIterator<{ entry: EntryRow; item: string; holder: string; held: number | bigint }> {
  for (const { kind, entries } of allNamespaces(partition.table)) {
    if (kind !== CellKind.counter) continue
    for (const [item, entry] of entries) {
      for (const [holder, held] of partition.rightsOf(entry))
        if (held > 0 && isMeant(holder)) yield { entry, item, holder, held }
    }
  }
}

/**
 * Rights of its server's former replicas that a node has not claimed (invariant F4); undefined when there are none.
 * Nothing is claimed that another process may still write (I6). What exceeds the largest claim waits for the fold.
 */
export function whyNotClaimed(node: MeshNode): string | undefined {
  for (const partition of partitionsOf(node)) {
    const { own, ownReplica, writtenElsewhere } = partition
    const { replica } = ownReplica
    const elsewhere = [...writtenElsewhere]
    const isClaimable = (holder: string) =>
      holder !== replica && isUpTo(holder, replica) && !elsewhere.some((other) => isUpTo(holder, other))
    for (const { entry, held, holder, item } of heldRights(partition, isClaimable)) {
      if (own.grantedTotal(entry, holder) > -Number.MAX_SAFE_INTEGER)
        return `${replica} has not claimed ${held} ${item} of a former replica`
    }
  }
  return undefined
}
