import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import { inSlices } from '../../base/util/slices.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Wanted } from '../../state/partition/dormant/dormant-cells.js'
import type { Partition } from '../../state/partition/partition.js'
import type { NodeCore } from '../node-core.js'
import { countInTransit, listStorages, scanStorages } from './storage-scan.js'

/** The figures that need a walk over all storages. */
export interface Census {
  readonly storages: number
  readonly items: bigint
  readonly inTransit: bigint
  /** By server, how many items cannot be withdrawn here because that server holds the rights to them. */
  readonly outOfReach: ReadonlyMap<string, bigint>
  /** By server, how many items nobody can withdraw, because their rights lie with a replica that writes no more. */
  readonly locked: ReadonlyMap<string, bigint>
}

/** Counts in slices. Single items are visited only if a server is `unlinked`, or a replica has ended. */
export async function takeCensus(
  core: NodeCore,
  unlinked: ReadonlySet<string>,
  signal: AbortSignal,
): Promise<Census> {
  const { directory, environment, view } = core
  let storages = 0
  let items = 0n
  await inSlices(
    environment,
    listStorages(core),
    ({ totalItems }) => {
      storages += 1
      items += BigInt(totalItems)
    },
    signal,
  )
  const outOfReach = new Map<string, bigint>()
  const locked = new Map<string, bigint>()
  const elsewhere = new Set(core.durableState.incarnation.elsewhere)
  const count = ([partition, entry]: [Partition, EntryRow]) => {
    for (const [replica, held] of partition.rightsOf(entry)) {
      const server = serverOfReplica(replica)
      const isOutOfReach = (unlinked.has(server) && directory.isMember(server)) || elsewhere.has(replica)
      const counts = isOutOfReach ? outOfReach : view.isFormer(replica) ? locked : undefined
      if (held > 0) counts?.set(server, (counts.get(server) ?? 0n) + BigInt(held))
    }
  }
  const hasFormers = [...core.partitions()].some((partition) =>
    partition.replicas().some(({ checksum, replica }) => checksum !== 0 && view.isFormer(replica)),
  )
  const isAway = (replica: ReplicaId) =>
    unlinked.has(serverOfReplica(replica)) || elsewhere.has(replica) || view.isFormer(replica)
  const wanted: Wanted = { writer: ({ replica }) => isAway(replica), receiver: isAway }
  if (hasFormers || unlinked.size + elsewhere.size > 0)
    await inSlices(environment, everyItem(core, wanted), count, signal)
  return { storages, items, inTransit: countInTransit(core), outOfReach, locked }
}

function* everyItem(core: NodeCore, wanted: Wanted): IterableIterator<[Partition, EntryRow]> {
  // Damage has a finding of its own.
  for (const { partition, namespace } of scanStorages(core, wanted, () => undefined))
    for (const entry of namespace.entries.values()) yield [partition, entry]
}
