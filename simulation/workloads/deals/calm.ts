import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { whyNotAtRest } from '../../checkers/deals-whole.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { untilItComesAbout } from '../come-about.js'
import { backUp } from './backup.js'
import type { Town } from './town.js'

export const SETTLED_WITHIN_MS = 30_000
const HOLD_MS = 10_000

/** Waits until every player and chunk is loaded at its home, with its deals stored and its hopper emptied. */
export function settle(run: Run, town: Town): Promise<void> {
  return untilItComesAbout(run, 'U13', 'the games have not settled', SETTLED_WITHIN_MS, () =>
    town.whyUnsettled(),
  )
}

export function closeAll(run: Run, town: Town): Promise<void> {
  town.homes.clear()
  return untilItComesAbout(run, 'U13', 'the games have not closed', SETTLED_WITHIN_MS, () =>
    whyNotAtRest(run),
  )
}

/** The players play without faults, and this node then makes a backup under play, which must be consistent (U12). */
export async function playCalm(
  run: Run,
  town: Town,
  { forMs, node }: { readonly node: MeshNode; readonly forMs: number },
  random: SeededRandom,
): Promise<void> {
  town.phase = 'calm'
  await pauseOf(node, forMs)
  town.isBackingUp = true
  const [gap] = await backUp(run, node, HOLD_MS, random)
  if (gap) run.fail('U12', `a backup in a calm says that ${gap.server} ${gap.detail}`, undefined)
  town.isBackingUp = false
  await pauseOf(node, forMs / 4)
  town.phase = 'rest'
}
