import { Checkpoints } from '../../items/checkpoints/checkpoints.js'
import type { ItemSettings } from '../../items/storage/amounts.js'
import type { NodeCore } from '../node-core.js'

/** The checkpoints of a node, with what they need to know of it. */
export function createCheckpoints(core: NodeCore, serverId: string, settings: ItemSettings): Checkpoints {
  const { durables, recorder, settlements } = core
  return new Checkpoints({
    serverId,
    settings,
    recorder,
    host: core,
    log: durables.checkpoints,
    runningTime: durables.runningTime,
    partition: (name) => core.partition(name),
    withdrawals: (partition) => settlements.of(partition),
    operations: (partition) => core.operations(partition),
    isCertain: () => !durables.committer.numberingHeld,
    journal: durables,
    whenDurable: (position) => durables.whenDurable(position),
    openGroups: () => durables.openGroups(),
  })
}
