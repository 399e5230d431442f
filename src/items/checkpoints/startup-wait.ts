import { pause } from '../../base/util/deadline.js'
import type { CheckpointParts } from './checkpoint-parts.js'

const LOOK_EVERY_MS = 20

/**
 * Waits for the startup check before this server reconciles a save for itself. A directory that was restored from a
 * backup knows a mark but not all that followed it, and only the peers can reveal that. If none has answered by
 * `untilMs`, the caller goes by the journal, since a server that restarts alone could otherwise load nothing.
 * @throws NotRunningError, DiskFullError, JournalFailedError
 */
export async function awaitStartupCheck(
  { host, isCertain }: CheckpointParts,
  untilMs: number,
  signal?: AbortSignal,
): Promise<void> {
  const { clock, scheduler } = host.environment
  while (!isCertain() && clock.monotonicMs() < untilMs && !signal?.aborted) {
    host.requireWritable()
    await pause(scheduler, LOOK_EVERY_MS)
  }
}
