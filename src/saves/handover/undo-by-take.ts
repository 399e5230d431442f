import { SiloMeshError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { lesser } from '../../state/model/rights.js'
import type { LostInsertion } from '../core/save-envelope.js'
import { SessionStorage } from '../inventory/session-storage.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'

/** An heir needs a moment before it can lend what it has inherited, and much longer while a member is away. */
const PAUSE_MS = { first: 250, longest: 10_000 } as const

/**
 * Takes an insertion of a lost server back out of its storage if the save has never had the items, as after an unsaved deal. It
 * stands in for the undo that the lost log would have made. Since it is an ordinary take, which pays the correction's debt, a crash can
 * neither repeat it nor leave half of it.
 *
 * It lowers the insertion's `amount` to 0 once the debt is paid or the storage is empty. The next session goes on with any rest.
 */
export async function undoByTake(
  parts: SaveParts,
  session: SessionDriver,
  insertion: LostInsertion,
): Promise<void> {
  const { inventory, signal } = session
  const { by, storage, text, world } = insertion
  const options = { ...(by !== undefined && { by }), ...(world !== undefined && { world }) }
  let pauseMs: number = PAUSE_MS.first
  while (!signal.aborted) {
    try {
      inventory.settle()
      const debt = inventory.debts().find((each) => each.text === text && (each.by ?? by) === by)
      const owed = BigInt(lesser(-(debt?.amount ?? 0n), insertion.amount))
      const taken =
        owed > 0n && (await new SessionStorage(parts, session, inventory, storage, options).take(text, owed))
      if (!taken || taken.shortfall?.reason === 'storage-lacks') {
        insertion.amount = 0n
        return
      }
      insertion.amount -= taken.amount
      if (taken.amount > 0n) continue
    } catch (error) {
      // A later session may fare better, as on a server that hosts the storage's world.
      if (!(error instanceof SiloMeshError)) throw error
      if (!error.retryable) return
    }
    await pause(parts.host.environment.scheduler, pauseMs, signal)
    pauseMs = Math.min(2 * pauseMs, PAUSE_MS.longest)
  }
}
