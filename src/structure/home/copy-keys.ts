import { restoreImage, takeImage } from '../group/snapshot-image.js'
import { EPOCH_REVISIONS } from '../kv/limits.js'
import type { StateMachine } from '../kv/state-machine.js'
import type { SnapshotMetadata } from '../raft/types.js'
import { epochOf, type Home, homeOfKeys } from './core/home.js'

/** A forced move may copy a state that lags. The source may have restarted so often since, and still no token repeats. */
const SKIPPED_EPOCHS = 64

/** The first snapshot of the next home: the same keys and leases, and revisions above all that the source gave out. */
export async function copyKeys(
  source: StateMachine,
  to: Home,
  start: SnapshotMetadata,
  turn: () => Promise<void>,
): Promise<Uint8Array> {
  const copy = restoreImage(await takeImage(source, start, turn))
  const skipped = SKIPPED_EPOCHS * (epochOf(to) - epochOf(homeOfKeys(copy)))
  const revision = (Math.floor(copy.revision / EPOCH_REVISIONS) + skipped) * EPOCH_REVISIONS
  copy.beginHome({ home: Buffer.from(to), appliedIndex: start.index, revision })
  return (await takeImage(copy, start, turn)).bytes
}
