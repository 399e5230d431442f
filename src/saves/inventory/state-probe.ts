/**
 * Shows that a container's items are part of the saved state. If they are not, as after an `apply` that replaces the record of
 * counts or with a `toJSON` that omits a bag, every login brings the same items back, and whatever arrives is lost.
 */

import type { Container } from '../../items/containers/container.js'
import { directAccessTo } from '../../items/containers/direct-access.js'
import type { Amount } from '../../items/storage/amounts.js'
import { holderOf } from './holder.js'

/** Games keep their inventories near the root, and the search must end in a state that contains itself. */
const MAX_DEPTH = 4

/** The live state, and a function that serialises it anew. */
export interface ProbedState {
  readonly state: unknown
  readonly asJson: () => string | undefined
}

/**
 * Whether the state ignores a container that has items. Unless the state visibly holds it, the container is emptied for the length of
 * one serialisation. A container of the game's own could not be put back exactly, and is believed.
 */
export function isIgnored(container: Container<Amount>, { asJson, state }: ProbedState): boolean {
  const access = directAccessTo(container)
  if (!access || contains(state, holderOf(container), MAX_DEPTH)) return false
  const before = asJson()
  const putBack = access.remember()
  try {
    access.clear()
    // A game that hands out copies keeps its items, and every move then fails with an error of its own.
    const isEmptied = ![...container.contents()].some(({ amount }) => Number(amount) > 0)
    return isEmptied && asJson() === before
  } finally {
    putBack()
  }
}

function contains(value: unknown, holder: object, depthLeft: number): boolean {
  if (typeof value !== 'object' || value === null || 'toJSON' in value) return false
  if (value === holder) return true
  return depthLeft > 0 && Object.values(value).some((part) => contains(part, holder, depthLeft - 1))
}
