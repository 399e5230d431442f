import { listFewerGrants } from './list-fewer-grants.js'
import { numberInSmallFlushes } from './number-in-small-flushes.js'
import type { Run } from './run.js'
import { damageSomePacks, sleepSooner } from './sleep-sooner.js'
import { snapshotSooner } from './snapshot-sooner.js'

/** Limits of nodes that a short run would never reach otherwise, until the run is over. */
export function useSmallerLimits(run: Run): void {
  const { dormancy, heldFlushChanges, listedGrants, snapshotEveryBytes } = run.options
  run.atCleanUp(snapshotSooner(snapshotEveryBytes))
  run.atCleanUp(sleepSooner(dormancy))
  damageSomePacks(run)
  run.atCleanUp(listFewerGrants(listedGrants))
  run.atCleanUp(numberInSmallFlushes(heldFlushChanges))
}
