import { ItemSums } from './item-sums.js'
import type { Line } from './story.js'

/** One run of an action, with all that it has started, or one tick of the game. */
export class Deed {
  /** The states that it is known to touch: first the player's, and then those of partners and declarations. */
  readonly states = new Set<unknown>()
  /** What it has declared, apart from gifts. */
  readonly exchanged = new ItemSums()
  hasMovedItems = false
  hasChangedSave = false
  hasOddAmount = false

  constructor(
    /** How the story introduces what it moves after its start. */
    readonly heading: string,
    /** Undefined for a tick. */
    readonly action?: { readonly name: string; readonly line: Line },
  ) {}
}
