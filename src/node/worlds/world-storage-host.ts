import { WorldNotHostedError } from '../../base/model/errors.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { Partition } from '../../state/partition/partition.js'
import type { DisposableRules } from '../lifecycle/disposable.js'

/** Wraps the node for a world's storages, so that they refuse writes once the world is being dropped. */
export function worldStorageHost(
  node: StorageHost & { readonly disposable: DisposableRules | undefined },
  partition: Partition,
  world: string,
): StorageHost {
  return {
    playerCounts: node.playerCounts,
    environment: node.environment,
    get isWritable() {
      return partition.takes === 'everything' && node.isWritable
    },
    requireWritable() {
      node.requireWritable()
      if (partition.takes !== 'everything') throw new WorldNotHostedError(world)
      node.disposable?.requireLastingHost(world)
    },
    groupOf: (of) => node.groupOf(of),
    read: (of, options, take) => node.read(of, options, take),
    reached: (group, level, options) => node.reached(group, level, options),
    withdrawalId: () => node.withdrawalId(),
    changedHere: (of, entry) => node.changedHere(of, entry),
  }
}
