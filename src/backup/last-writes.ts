import { ControlClient } from '../admin/client.js'
import { NoNodeError } from '../admin/errors.js'
import { routes } from '../admin/routes.js'
import { DiskError } from '../base/model/errors.js'
import type { CommandContext } from '../terminal/context.js'
import type { FixedDirectory } from './copy-files.js'

/**
 * Sees to it that the server keeps the last writes of a copy, which may have been read before they were synced. If a power cut
 * or a failed append took them, the server would use their sequence numbers again, and a restore would bring the first writes
 * back (invariant I2). A failure is only a warning, because a failing disk must not prevent its own backup.
 */
export async function secureLastWrites(
  { stderr }: CommandContext,
  dataDir: string,
  fixed: FixedDirectory,
  target: string,
): Promise<void> {
  const doubts: string[] = []
  const note = ({ message }: Error) => void doubts.push(message)
  // The files are checked last, since the server may have restarted before it answered.
  await awaitAppends(dataDir).catch(note)
  await fixed.secureOriginal(target).catch(note)
  if (doubts.length > 0)
    stderr.write(
      `The server may not keep the last writes of this backup: ${doubts.join('; ')}. Back it up again once that is resolved, and discard this backup then.\n`,
    )
}

/** A running server takes an append back if its own sync fails, whatever another process has synced. */
async function awaitAppends(dataDir: string): Promise<void> {
  const client = new ControlClient(routes, dataDir)
  try {
    await client.call('flush', {})
    const { journal } = await client.call('status', {})
    if (journal !== 'ok')
      throw new DiskError(journal === 'full' ? 'its disk is full' : 'its journal has failed')
  } catch (error) {
    // A server that is stopped has no append under way.
    if (!(error instanceof NoNodeError)) throw error
  }
}
