/** Keeps `restore-storage` from repeating what a rollback has done since the command began. */

import { RefusedError } from '../../base/model/program-errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { MAX_RESTORE_PAUSE_MS } from '../../node/rollback/core/unread-restores.js'

export interface Difference {
  readonly key: string
  readonly text: string
  readonly now: bigint
  readonly inBackup: bigint
}

/** A rollback may have made some of the changes while the question was open. No change grows beyond the one that was shown. */
export function stillDue(shown: readonly Difference[], present: readonly Difference[]): Difference[] {
  const quantities = new Map(present.map(({ key, now }) => [key, now]))
  return shown.flatMap((difference) => {
    const { inBackup, key } = difference
    const now = quantities.get(key) ?? inBackup
    const direction = difference.now < inBackup ? 1n : -1n
    if ((inBackup - now) * direction <= 0n) return []
    const hasShrunk = (now - difference.now) * direction > 0n
    return hasShrunk ? { ...difference, now } : difference
  })
}

/** Returns a check to call before each change, since rollbacks take an idle restore for ended. It throws a RefusedError. */
export function watchPauses(clock: Pick<Clock, 'wallMs'>): () => void {
  // The monotonic clock stands still while the machine is suspended.
  let lastMs = clock.wallMs()
  return () => {
    if (clock.wallMs() - lastMs > MAX_RESTORE_PAUSE_MS)
      throw new RefusedError(
        'the restore has stalled, and a rollback may have run meanwhile: repeat the command',
      )
    lastMs = clock.wallMs()
  }
}
