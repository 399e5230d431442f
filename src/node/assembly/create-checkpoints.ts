import { Checkpoints } from '../../items/checkpoints/checkpoints.js'
import type { ItemSettings } from '../../items/storage/amounts.js'
import type { NodeCore } from '../node-core.js'

/** The checkpoints of a node, with what they need to know of it. */
export function createCheckpoints(core: NodeCore, serverId: string, settings: ItemSettings): Checkpoints {
  const { durableState, recorder, settlements } = core
  return new Checkpoints({
    serverId,
    settings,
    recorder,
    host: core,
    log: durableState.checkpoints,
    runningTime: durableState.runningTime,
    partition: (name) => core.partition(name),
    withdrawals: (partition) => settlements.of(partition),
    operations: (partition) => core.operations(partition),
    isCertain: () => !durableState.committer.numberingHeld,
    journal: durableState,
    whenDurable: (position) => durableState.whenDurable(position),
    openGroups: () => durableState.openGroups(),
  })
}
