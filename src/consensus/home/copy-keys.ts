import { restoreImage, takeImage } from '../group/snapshot-image.js'
import { clockRevision } from '../kv/clock-revision.js'
import { EPOCH_REVISIONS } from '../kv/limits.js'
import type { StateMachine } from '../kv/state-machine.js'
import type { SnapshotMetadata } from '../raft/types.js'
import { epochOf, type Home, homeOfKeys } from './core/home.js'

/**
 * A forced move may copy a stale state. Skipping this many revision epochs keeps fencing tokens unique even if the
 * source has begun almost as many since.
 */
const SKIPPED_EPOCHS = 64

/**
 * Builds the first snapshot of the next home. It has the same keys and leases, and a revision above any that the
 * source issued.
 */
export async function copyKeys(
  source: StateMachine,
  to: Home,
  start: SnapshotMetadata,
  turn: () => Promise<void>,
  wallMs: number,
): Promise<Uint8Array> {
  const copy = restoreImage(await takeImage(source, start, turn))
  const skipped = SKIPPED_EPOCHS * (epochOf(to) - epochOf(homeOfKeys(copy)))
  // Revisions in a backend follow the clock, so the source may be that far beyond a stale copy.
  const reached = Math.max(copy.revision, clockRevision(wallMs))
  const revision = (Math.floor(reached / EPOCH_REVISIONS) + skipped) * EPOCH_REVISIONS
  copy.beginHome({ home: Buffer.from(to), appliedIndex: start.index, revision })
  return (await takeImage(copy, start, turn)).bytes
}
