import { type SaveSession, TogetherRefusedError } from 'silo-mesh'
import type { Inventory } from './inventory.js'
import type { Plugin } from './plugin.js'

/** A player or a machine, while its save is open. */
export interface Holder {
  readonly session: SaveSession
  readonly inventory: Inventory
}

/** Moves as much of the giver's first stack as fits, and returns what to tell the players. No storage is involved. */
export function passStack({ mesh }: Plugin, from: Holder, to: Holder): string {
  const [stack] = from.inventory.contents()
  if (!stack) return 'There is nothing to hand over.'
  try {
    const passed = mesh.together([from.session, to.session], () =>
      from.inventory.extract(stack.item, to.inventory.insert(stack.item, stack.amount)),
    )
    return passed > 0 ? `${passed} of ${stack.item.id} changed hands.` : 'There is no space for that.'
  } catch (error) {
    if (!(error instanceof TogetherRefusedError)) throw error
    return error.retryable ? 'Please try again in a moment.' : 'That is not possible.'
  }
}
