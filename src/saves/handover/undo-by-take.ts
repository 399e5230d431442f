import { SiloMeshError } from '../../base/model/errors.js'
import { pause } from '../../base/util/deadline.js'
import { lesser } from '../../state/model/rights.js'
import type { SaveCorrection } from '../core/save-correction.js'
import { SessionStorage } from '../inventory/session-storage.js'
import type { SaveParts } from '../save-parts.js'
import type { SessionDriver } from '../session/session-driver.js'

/** An heir needs a moment before it can lend what it has inherited. */
const ATTEMPTS = 30
const PAUSE_MS = 1_000

/**
 * Takes an insertion of a lost server back out of its storage if the save has never had the items, as after an unsaved deal. It
 * stands in for the undo that the lost log would have made. Since it is an ordinary take, which pays the correction's debt, a crash can
 * neither repeat it nor leave half of it.
 */
export async function undoByTake(
  parts: SaveParts,
  session: SessionDriver,
  { amount, by, storage, text, world }: SaveCorrection,
): Promise<void> {
  const { inventory, signal } = session
  const options = { ...(by !== undefined && { by }), ...(world !== undefined && { world }) }
  let left = -amount
  for (let attempt = 0; attempt < ATTEMPTS && !signal.aborted; attempt++) {
    try {
      inventory.settle()
      const debt = inventory.debts().find((each) => each.text === text && (each.by ?? by) === by)
      const owed = debt && BigInt(lesser(-debt.amount, left))
      if (owed === undefined || owed <= 0n) return
      const taken = await new SessionStorage(parts, session, inventory, storage, options).take(text, owed)
      left -= taken.amount
      if (taken.amount > 0n) continue
      if (taken.shortfall?.reason !== 'rights-unreachable') return
    } catch (error) {
      // The debt then stays in the save, like any other.
      if (!(error instanceof SiloMeshError)) throw error
      if (!error.retryable) return
    }
    await pause(parts.host.environment.scheduler, PAUSE_MS, signal)
  }
}
