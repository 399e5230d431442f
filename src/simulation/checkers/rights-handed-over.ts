import { HAND_OVER_MS, HandOver, type HandOverOptions } from '../../items/withdrawals/hand-over.js'
import type { Partition } from '../../state/partition.js'
import type { Run } from '../run/run.js'
import { heldRights } from '../withdrawals/held-rights.js'
import type { Checker } from './checker.js'

/** A server that leaves while it is linked with one that stays takes no rights with it (F5). */
export function rightsHandedOver(run: Run): Checker {
  run.override(HandOver.prototype, 'giveRights', (original) => {
    return async function (this: HandOver) {
      const { environment, partitions, receivers } = (this as unknown as { options: HandOverOptions }).options
      const untilMs = environment.clock.monotonicMs() + HAND_OVER_MS
      const isGiven = await original.call(this)
      // On a slow disk the time ends before a grant that came late is passed on. The successor folds it.
      if (environment.clock.monotonicMs() >= untilMs && [...partitions.values()].some(isWriting))
        return isGiven
      for (const partition of partitions.values()) {
        // One that is about to be dropped stays if anything is left.
        if (receivers(partition).length === 0 || (partition.takes !== 'everything' && !isGiven)) continue
        const { replica } = partition.ownReplica
        run.checked('F5')
        for (const { held, item } of heldRights(partition, (holder) => holder === replica))
          run.fail('F5', `${replica} leaves with rights to ${held} ${item}`, undefined)
      }
      return isGiven
    }
  })
  return { invariants: ['F5'] }
}

function isWriting(partition: Partition): boolean {
  return [...partition.generationsUnderWay()].some((generation) => generation.length > 0)
}
